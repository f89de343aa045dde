// What a partition's leader knows of one idempotent producer, and what it does with its next batch.
// No IO and no clock.
//
// A producer that the partition has never seen may begin at any sequence, as in Kafka: its topic
// was created again, or it was silent for a day. But the batch at hand may follow one that was just
// refused, here or by another node. If the later batch were stored, the earlier one could never be,
// and librdkafka would report it as delivered. Clients resend their oldest batch first. So a first
// sequence above 0 is accepted when it comes for the second time, and no lower one has come.
//
// A gap can have the same cause. After OUT_OF_ORDER_SEQUENCE_NUMBER librdkafka begins a new epoch,
// and sends again what is in doubt, in all partitions: that is stored twice. So a batch gets this
// code only if the node has seen that the client itself left the gap.
#pragma once

#include <cstdint>

#include "wire/ids.h"

namespace sluice::kafka {

class ProducerState {
 public:
  /// A client that has not resent a batch for so long may have given it up.
  static constexpr std::uint64_t kResendMs = 10'000;

  enum class Step : std::uint8_t {
    kAppend,
    kBeginEpoch,  // at the batch's sequence
    kSendAgain,
    kOutOfOrder,
    kOldEpoch,
    kForgotten,
  };

  ProducerEpoch epoch{};  // kNoEpoch: the group does not know the producer
  /// The group may have forgotten a producer that wrote in the last day. So a batch of an unknown
  /// producer may be in the log already.
  bool may_be_forgotten = true;

  /// Call it once for each batch that arrives, also at a node that does not lead.
  void note(ProducerEpoch its_epoch, std::int32_t sequence, std::uint64_t now_ms);

  /// The same for the batches of all epochs.
  void note_order(ProducerEpoch its_epoch, std::int32_t sequence, std::uint32_t records);

  /// For a batch that has arrived, and lies beyond the producer's next sequence.
  [[nodiscard]] Step step_for_gap(ProducerEpoch its_epoch, std::int32_t sequence) const;

  /// Precondition: the public fields are from this term. Unless the step is kAppend, kOldEpoch or
  /// begins at 0, a majority has just confirmed them.
  [[nodiscard]] Step step_for(ProducerEpoch its_epoch, std::int32_t sequence) const;

  /// Call it for each batch that the log has acknowledged.
  void note_stored(ProducerEpoch its_epoch, std::int32_t sequence, std::uint32_t records);
  /// Returns true if this node knows that the batch is a retry, also after the group has forgotten
  /// the producer. Any error would make the client store it again in a new epoch.
  [[nodiscard]] bool has_stored(ProducerEpoch its_epoch, std::int32_t sequence,
                                std::uint32_t records) const;

  /// Takes what the log says.
  void learn(ProducerEpoch newest);

 private:
  /// The oldest batch that has come of an epoch that has not begun.
  struct Lowest {
    ProducerEpoch epoch{};
    std::int32_t sequence = 0;
    bool is_resent = false;
    std::uint64_t seen_ms = 0;
  } lowest_;
  /// The newest batches that have come one behind the other.
  struct Run {
    ProducerEpoch epoch{};  // kNoEpoch: no batch has come
    std::uint32_t end = 0;
    std::uint64_t records = 0;
  } run_;
  Run stored_;  // likewise, of those that were acknowledged
};

}  // namespace sluice::kafka
