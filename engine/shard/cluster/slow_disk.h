// Tells if the disk of this node is slow, compared with those of the other voters.
//
// A disk is slow only if a majority of the voters is much faster. That majority commits without
// this node, so one of them leads better. If most disks are slow, no leadership moves.
#pragma once

#include <cstdint>
#include <map>
#include <span>

#include "engine/storage/group_commit.h"
#include "wire/ids.h"

namespace sluice::shard {

class SlowDisk {
 public:
  /// A disk becomes slow if its writes take kSlowUs, and kTimes as long as those of a majority, in
  /// kLooksToSlow looks in a row. It is well again below half of that, in kLooksToWell looks.
  static constexpr std::uint64_t kSlowUs = 50'000, kTimes = 10;
  static constexpr std::uint32_t kLooksToSlow = 3, kLooksToWell = 10;

  /// The latest writes of `peer` took so long. 0: not known any more.
  void hear(NodeId peer, std::uint32_t write_us) { others_us_[peer] = write_us; }
  /// Once a second. A look without a write since the one before counts for nothing.
  void look(const storage::CommitCounters& counters, std::span<const NodeId> voters);

  [[nodiscard]] bool is_slow() const { return slow_; }
  /// Mean of the writes between the last two looks; 0: there was none.
  [[nodiscard]] std::uint32_t write_us() const { return write_us_; }
  /// True if the disk of `peer` was much faster than this one at the last look.
  [[nodiscard]] bool is_outrun_by(NodeId peer) const;

 private:
  std::map<NodeId, std::uint32_t> others_us_;
  storage::CommitCounters seen_;
  std::uint32_t write_us_ = 0;
  std::uint32_t contrary_looks_ = 0;  // in a row, that contradict slow_
  bool slow_ = false;
};

}  // namespace sluice::shard
