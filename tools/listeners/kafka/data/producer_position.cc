#include "tools/listeners/kafka/data/producer_position.h"

#include <algorithm>

namespace sluice::kafka {

bool ProducerPosition::is_exact() const {
  return log_epoch_ == kNoEpoch || (is_settled_ && knows_last_ && appends_ == 0);
}

std::optional<Sequence> ProducerPosition::sequence_of(std::int32_t sequence) const {
  const std::optional<Sequence> in_epoch = widen(sequence, Sequence(next_ - start_));
  if (!in_epoch) return std::nullopt;
  return start_ + in_epoch->value();
}

std::int32_t ProducerPosition::last_sequence() const {
  return static_cast<std::int32_t>((next_ - start_ - 1) & INT32_MAX);
}

void ProducerPosition::on_answer(ProducerEpoch log_epoch, Sequence next) {
  log_epoch_ = log_epoch;
  knows_last_ = false;
  start_ = {};
  next_ = next;
  unread_end_ = 0;
}

void ProducerPosition::on_last_batch(ProducerEpoch epoch, std::int32_t sequence,
                                     std::uint32_t records, Sequence end) {
  knows_last_ = true;
  const std::uint64_t used = static_cast<std::uint64_t>(sequence) + records;
  if (epoch != log_epoch_) start_ = end - std::min(used, end.value());
}

void ProducerPosition::on_last_batch_unread(std::int64_t end) {
  knows_last_ = true;
  unread_end_ = end;
}

void ProducerPosition::on_log_epoch(ProducerEpoch log_epoch, Sequence first) {
  on_answer(log_epoch, first);
  is_settled_ = knows_last_ = true;
}

void ProducerPosition::continue_log_epoch() {
  start_ = next_;
  unread_end_ = 0;
}

void ProducerPosition::on_outcome(ProducerEpoch log_epoch, Sequence end, client::Status status) {
  --appends_;
  if (log_epoch != log_epoch_) return;
  if (status == client::Status::kOk) next_ = std::max(next_, end);
  if (status == client::Status::kUnknown) is_settled_ = false;
}

}  // namespace sluice::kafka
