#include "tools/listeners/kafka/data/producer_state.h"

namespace sluice::kafka {
namespace {

/// Sequences have 31 bits, and wrap.
std::uint32_t distance(std::int32_t from, std::uint32_t to) {
  return (to - static_cast<std::uint32_t>(from)) % (1u << 31);
}

bool precedes(std::int32_t one, std::int32_t other) {
  return distance(other, static_cast<std::uint32_t>(one)) >= 1u << 30;
}

}  // namespace

void ProducerState::note(ProducerEpoch its_epoch, std::int32_t sequence, std::uint64_t now_ms) {
  if (its_epoch <= epoch || has_stored(its_epoch, sequence, /*records=*/1)) return;
  if (its_epoch == lowest_.epoch && sequence == lowest_.sequence) {
    lowest_.is_resent = true;
    lowest_.seen_ms = now_ms;
    return;
  }
  const bool is_lower = its_epoch == lowest_.epoch && precedes(sequence, lowest_.sequence);
  if (is_lower || its_epoch > lowest_.epoch || now_ms >= lowest_.seen_ms + kResendMs)
    lowest_ = {its_epoch, sequence, /*is_resent=*/false, now_ms};
}

void ProducerState::note_order(ProducerEpoch its_epoch, std::int32_t sequence,
                               std::uint32_t records) {
  // A batch before the first one may have been refused while the node did not know the topic.
  const std::uint64_t unseen = run_.epoch == kNoEpoch ? 1 : 0;
  const bool follows = its_epoch == run_.epoch && distance(sequence, run_.end) == 0;
  run_ = {its_epoch, static_cast<std::uint32_t>(sequence) + records,
          (follows ? run_.records : unseen) + records};
}

ProducerState::Step ProducerState::step_for_gap(ProducerEpoch its_epoch,
                                                std::int32_t sequence) const {
  const bool is_behind_another =
      its_epoch == run_.epoch && distance(sequence, run_.end) < run_.records;
  return is_behind_another ? Step::kSendAgain : Step::kOutOfOrder;
}

ProducerState::Step ProducerState::step_for(ProducerEpoch its_epoch, std::int32_t sequence) const {
  if (its_epoch == epoch) return Step::kAppend;
  if (its_epoch < epoch) return Step::kOldEpoch;
  if (sequence == 0) return Step::kBeginEpoch;
  // A known producer begins each epoch at 0. librdkafka then begins another one.
  if (epoch != kNoEpoch) return step_for_gap(its_epoch, sequence);
  const bool has_lowest = its_epoch == lowest_.epoch;
  if (has_lowest && lowest_.sequence == 0) return step_for_gap(its_epoch, sequence);
  if (may_be_forgotten) return Step::kForgotten;
  const bool is_oldest = has_lowest && sequence == lowest_.sequence && lowest_.is_resent;
  return is_oldest ? Step::kBeginEpoch : Step::kSendAgain;
}

void ProducerState::note_stored(ProducerEpoch its_epoch, std::int32_t sequence,
                                std::uint32_t records) {
  if (has_stored(its_epoch, sequence, records)) return;
  const bool follows = its_epoch == stored_.epoch && distance(sequence, stored_.end) == 0;
  stored_ = {its_epoch, static_cast<std::uint32_t>(sequence) + records,
             (follows ? stored_.records : 0) + records};
}

bool ProducerState::has_stored(ProducerEpoch its_epoch, std::int32_t sequence,
                               std::uint32_t records) const {
  const std::uint32_t behind = distance(sequence, stored_.end);
  return its_epoch == stored_.epoch && behind >= records && behind <= stored_.records &&
         behind < 1u << 30;
}

void ProducerState::learn(ProducerEpoch newest) {
  epoch = newest;
  if (lowest_.epoch <= newest) lowest_ = {};
}

}  // namespace sluice::kafka
