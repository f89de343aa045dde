// Decides when a lane sends its next batch. It has no IO and no clock.
//
// Each batch has a fixed cost on every node. If the client sent small batches as fast as the socket
// accepts them, the nodes would be busy with this cost. So a small batch waits for an answer, and
// entries that come meanwhile make it larger.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "engine/client/batch_split.h"

namespace sluice::client {

/// The unanswered batches of all lanes on a connection.
struct PortLoad {
  std::uint64_t inflight_bytes = 0;
  std::uint32_t inflight_batches = 0;
  std::uint64_t answer_ns = 0;  // average time until an answer
  bool crowded = false;         // as the node's last answer said
  bool is_sparse = false;       // see SendPace::is_sparse()
};

/// The pace of one lane.
class SendPace {
 public:
  /// The last batch of a lane, as long as it may get further entries.
  struct OpenBatch {
    std::size_t size_bytes;   // as it would be sent
    std::size_t load_bytes;   // of its entries
    std::uint64_t opened_ns;  // when it got its first entry
  };

  BatchSplit split;  // into how many batches the load goes

  /// True if a batch gets no further entries. `load_bytes` is the size of all that the lane holds.
  [[nodiscard]] bool is_full(std::size_t batch_bytes, std::size_t load_bytes,
                             const BatchSplit::Surroundings& place) const {
    if (batch_bytes < std::min(BatchSplit::kSmallestBytes, place.batch_bytes_max / 2)) return false;
    return BatchSplit::is_split(load_bytes, place) &&
           batch_bytes >= split.full_bytes(load_bytes, place);
  }

  /// True if the open batch leaves although `inflight` batches of its lane wait for their answers.
  /// `port` is the load of their connection.
  [[nodiscard]] bool may_leave(const OpenBatch& batch, std::size_t load_bytes, std::size_t inflight,
                               const BatchSplit::Surroundings& place, const PortLoad& port,
                               std::uint64_t now_ns) const {
    const bool large = batch.size_bytes >= std::min(kLargeBatchBytes, place.batch_bytes_max / 2);
    if (inflight >= (port.crowded ? 1 : kSmallBatchesInflightMax) && !large) return false;
    return !may_grow(batch, load_bytes, inflight, place, port, now_ns);
  }

  /// True if a batch that was sent at `sent_ns` should have its answer by now. Perhaps nobody will
  /// give that answer (the leader was deposed). What the node says of the next batch tells, so the
  /// lane sends without it.
  [[nodiscard]] static bool is_late(std::uint64_t sent_ns, const PortLoad& port,
                                    std::uint64_t now_ns) {
    return now_ns >= sent_ns + std::max(kAnswerTimesMax * port.answer_ns, kLateNs);
  }

  /// True if a lane that has waited at a connection since `queued_ns` may send now. If thousands of
  /// lanes sent at once, all their batches would be small. But no lane waits much longer than the
  /// time of an answer.
  [[nodiscard]] static bool has_turn(std::uint64_t queued_ns, const PortLoad& port,
                                     std::uint64_t now_ns) {
    const std::uint32_t batches_max = port.is_sparse ? kSparseBatchesMax : kPortBatchesMax;
    return port.inflight_batches < batches_max || now_ns >= turn_ns(queued_ns, port);
  }
  /// True if most of the busy lanes have one open entry. A batch that waits does not grow then, and
  /// only leaves the nodes without work.
  [[nodiscard]] static bool is_sparse(std::size_t entries, std::size_t lanes) {
    return entries < lanes + lanes / 8;
  }
  /// The latest time of that turn.
  [[nodiscard]] static std::uint64_t turn_ns(std::uint64_t queued_ns, const PortLoad& port) {
    return queued_ns + kAnswerTimesMax * port.answer_ns;
  }

  /// True if a connection takes further batches.
  [[nodiscard]] static bool has_window(const PortLoad& port) {
    return port.inflight_bytes < kWindowBytes;
  }

 private:
  /// With this many batches of a lane in flight, its next one waits for an answer or until it is
  /// large: kLargeBatchBytes, or half of what a node takes. At a crowded node one is enough.
  static constexpr std::size_t kSmallBatchesInflightMax = 4;
  static constexpr std::size_t kLargeBatchBytes = 32u << 10;
  /// With this many batches in flight on a connection, further lanes wait.
  static constexpr std::uint32_t kPortBatchesMax = 128, kSparseBatchesMax = 1024;
  /// The longest wait of a lane, in multiples of the time of an answer.
  static constexpr std::uint64_t kAnswerTimesMax = 3;
  /// An answer is not late before this time.
  static constexpr std::uint64_t kLateNs = 50'000'000;
  /// Bytes in flight on a connection. It is several times the bytes that a node commits in a round
  /// trip, and less than Config::uncommitted_bytes_max.
  static constexpr std::uint64_t kWindowBytes = 16u << 20;

  /// True if the open batch waits for entries that the caller appends on an answer. In a closed
  /// loop they come with the next answer. Entries that come one by one should not wait for it.
  [[nodiscard]] bool may_grow(const OpenBatch& batch, std::size_t load_bytes, std::size_t inflight,
                              const BatchSplit::Surroundings& place, const PortLoad& port,
                              std::uint64_t now_ns) const {
    if (!split.waits(batch.load_bytes, load_bytes, inflight, place)) return false;
    const std::uint64_t between_answers_ns = port.answer_ns / split.batches(load_bytes, place);
    return now_ns < batch.opened_ns + between_answers_ns / 2;
  }
};

}  // namespace sluice::client
