// Tells if a log gets a stream of large batches from the replica of this node, and nothing else.
//
// A leader's message with only the commit index wakes each follower and its replica. During such a
// stream the followers propose no commands, and the next batch brings the index soon enough.
#pragma once

#include <cstdint>
#include <utility>

#include "wire/ids.h"

namespace sluice::state {

class OwnStream {
 public:
  /// Both on average.
  static constexpr std::uint64_t kPauseNsMax = 2'500'000, kBatchEntriesMin = 16;

  void on_sent(std::uint64_t entries) {
    ++batches_;
    entries_ += entries;
  }

  /// Judges the time since its last call. `last`: the end of the log.
  [[nodiscard]] bool tick(Index last, std::uint64_t now_ns) {
    const std::uint64_t batches = std::exchange(batches_, 0), entries = std::exchange(entries_, 0);
    const bool is_own = std::exchange(last_, last) + entries == last;
    const bool is_dense = now_ns - std::exchange(ticked_ns_, now_ns) < batches * kPauseNsMax;
    return is_own && is_dense && entries >= batches * kBatchEntriesMin;
  }

 private:
  std::uint64_t batches_ = 0, entries_ = 0, ticked_ns_ = 0;
  Index last_;
};

}  // namespace sluice::state
