// Splits the load of a lane into batches.
//
// A batch is sent, written, replicated and answered as a whole. If one batch has the whole load,
// the client, the leader's disk and the followers work one after the other. With several batches
// they work at the same time. The batches have equal sizes, because the answer to a batch is
// followed by about as much new load: a large and a small batch would stay so, and both cost a node
// the same.
#pragma once

#include <algorithm>
#include <cstddef>

#include "wire/batch.h"

namespace sluice::client {

class BatchSplit {
 public:
  /// A load is not split into smaller batches than this: their fixed cost would be higher than the
  /// gain. Measured: two batches of 70 KiB commit a fifth more entries/s than one of 140 KiB. Two
  /// of 37 KiB commit no more than one of 74 KiB.
  static constexpr std::size_t kSmallestBytes = 64u << 10;

  /// The state around the lane.
  struct Surroundings {
    std::size_t batch_bytes_max;  // the largest batch that the node accepts
    std::size_t others;           // batches of other lanes in flight on the connection
  };

  /// Returns true if the load needs more than one batch. `load_bytes` counts all entries of the
  /// lane, sent and unsent.
  static constexpr bool is_split(std::size_t load_bytes, const Surroundings& around) {
    return (load_bytes >= 2 * kSmallestBytes && around.others < kBatchesMax) ||
           load_bytes > usable_bytes(around);
  }

  /// Returns the number of equal batches for the load. A load of a moment ago also counts.
  [[nodiscard]] std::size_t batches(std::size_t load_bytes, const Surroundings& around) const {
    const std::size_t load = std::max(load_bytes, recent_load_bytes_);
    // Enough batches of other lanes keep all nodes busy.
    const bool wanted = load >= 2 * kSmallestBytes && around.others < kBatchesMax;
    const std::size_t least = divide_up(load, usable_bytes(around));
    if (!wanted) return least;
    return std::max(least, std::clamp(divide_up(load, kShareBytes), kBatchesMin, kBatchesMax));
  }

  /// Returns the size of a full batch.
  [[nodiscard]] std::size_t full_bytes(std::size_t load_bytes, const Surroundings& around) const {
    const std::size_t load = std::max(load_bytes, recent_load_bytes_);
    return divide_up(load, std::max<std::size_t>(batches(load_bytes, around), 1));
  }

  /// Returns true if a batch is the small rest behind full batches. It then joins the batch before
  /// it or waits for more entries. Alone, it would cost every node as much as a full batch.
  [[nodiscard]] bool is_rest(std::size_t batch_bytes, std::size_t load_bytes,
                             const Surroundings& around) const {
    return is_split(load_bytes, around) && batch_bytes < full_bytes(load_bytes, around) / 8;
  }

  /// Returns true if a batch waits for entries that the caller appends on the next answer.
  /// `inflight` counts the lane's batches in flight. So the batches become equal: the first ones
  /// are not, because the load is not known yet.
  [[nodiscard]] bool waits(std::size_t batch_bytes, std::size_t load_bytes, std::size_t inflight,
                           const Surroundings& around) const {
    if (!is_split(load_bytes, around)) return false;
    const std::size_t full = full_bytes(load_bytes, around);
    return batch_bytes < full / 8 ||
           (inflight >= batches(load_bytes, around) && batch_bytes < full);
  }

  /// Records the load. Call it for each batch that is sent. The load is lower for a moment between
  /// an answer and the caller's next entries, so the recorded value falls by at most an eighth.
  void note_load(std::size_t load_bytes) {
    recent_load_bytes_ = std::max(load_bytes, recent_load_bytes_ - recent_load_bytes_ / 8);
  }

 private:
  /// One more batch for each further share. This is the fastest size. Measured with a load of 1
  /// MiB: batches of 290 KiB commit 2.1 million entries/s, smaller ones 6 % fewer, those of 390 KiB
  /// 15 % fewer, those of 580 KiB 24 % fewer. With a small rest, a batch fits into a buffer of 320
  /// KiB.
  static constexpr std::size_t kShareBytes = 280u << 10;
  static constexpr std::size_t kBatchesMin = 2;
  /// More batches gain nothing and cost more.
  static constexpr std::size_t kBatchesMax = 8;

  static constexpr std::size_t divide_up(std::size_t bytes, std::size_t parts) {
    return (bytes + parts - 1) / parts;
  }
  /// Returns the bytes for entries in the largest batch.
  static constexpr std::size_t usable_bytes(const Surroundings& around) {
    return std::max(around.batch_bytes_max, kBatchHeaderBytes + 8) - kBatchHeaderBytes;
  }

  std::size_t recent_load_bytes_ = 0;
};

}  // namespace sluice::client
