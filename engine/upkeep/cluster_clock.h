// What time it is, by the clocks of a majority of the voters. One wrong clock, ahead or behind,
// changes nothing about it.
//
// Nodes tell each other what their clocks show every few seconds (wire::PeerMessages.clock). All
// times here are in ns. A wall time is since 1970; a steady time has any beginning, never jumps,
// and goes on while the machine sleeps (Io::boot_ns()).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "engine/catalogue/age_pauses.h"
#include "segments/time_index.h"
#include "wire/ids.h"

namespace sluice::upkeep {

class ClusterClock {
 public:
  /// Clocks that are further apart do not agree.
  static constexpr std::uint64_t kErrorNsMax = segments::TimeIndex::kClockErrorNsMax;
  /// What a node said counts for so long: its clock may have been set since.
  static constexpr std::uint64_t kHeardNsMax = 60'000'000'000;

  explicit ClusterClock(NodeId self) : self_(self) {}

  void hear(NodeId node, std::uint64_t wall_ns, std::uint64_t steady_ns) {
    heard_[node] = {wall_ns, steady_ns};
  }
  void forget(NodeId node) { heard_.erase(node); }
  void set_pauses(const catalogue::AgePauses& pauses) { pauses_ = pauses; }

  /// Compares the clocks. The answers below are those of the last call.
  ///   wall_ns, steady_ns  of this node, now
  void look(std::span<const NodeId> voters, std::uint64_t wall_ns, std::uint64_t steady_ns);

  /// Plus the steady time: the stamp of a new entry. Without a majority that agrees it is the
  /// latest of the known clocks: a stamp that is too late deletes no entry.
  [[nodiscard]] std::uint64_t stamp_offset_ns() const { return stamp_offset_ns_; }
  /// The stamp that a new entry got at the last look.
  [[nodiscard]] std::uint64_t stamp_ns() const { return steady_ns_ + stamp_offset_ns_; }

  /// So far the clock of this node is ahead of a majority that agrees (behind: less than 0). 0: it
  /// is not far from them, or there is no such majority.
  [[nodiscard]] std::int64_t error_ns() const { return error_ns_; }
  /// A majority agrees.
  [[nodiscard]] bool is_known() const { return earliest_ns_.has_value(); }

  /// The wall time by which entries of `age_ns` may be deleted: that of the earliest clock of a
  /// majority that agrees; nothing if there is none. If it jumped ahead less than `age_ns` ago,
  /// entries from before have stamps that are too old by the jump, which is taken off. So are the
  /// pauses of a restored cluster.
  [[nodiscard]] std::optional<std::uint64_t> time_for(std::uint64_t age_ns) const;

 private:
  static constexpr std::size_t kJumpsMax = 64;
  struct Heard {
    std::uint64_t wall_ns = 0;
    std::uint64_t steady_ns = 0;
  };

  NodeId self_;
  std::map<NodeId, Heard> heard_;
  catalogue::AgePauses pauses_;

  std::uint64_t steady_ns_ = 0;  // of the last look
  std::uint64_t stamp_offset_ns_ = 0;
  std::int64_t error_ns_ = 0;
  std::optional<std::uint64_t> earliest_ns_;  // nothing: no majority agrees
  std::optional<std::uint64_t> offset_ns_;  // of the agreed time to the steady one, when last known
  struct Jump {
    std::uint64_t steady_ns = 0;  // when
    std::uint64_t ahead_ns = 0;   // by how much
  };
  std::vector<Jump> jumps_;  // of that offset, ahead; the newest kJumpsMax
};

}  // namespace sluice::upkeep
