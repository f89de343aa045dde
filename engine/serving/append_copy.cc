// AppendRequests: batches that are copied from another log (wire/README.md, "Copies").
#include "engine/serving/append.h"

namespace sluice::serving {
namespace {

/// Epochs of writers wrap around, so the later ones are the next half of the cycle.
bool is_later(ProducerEpoch epoch, ProducerEpoch than) {
  const std::uint32_t steps = (epoch.value() + kEpochsInCycle - than.value()) % kEpochsInCycle;
  return epoch != group::kLastEpoch && steps > 0 && steps < kEpochsInCycle / 2;
}

/// A later epoch needs no opening, because the source may have trimmed that. The same epoch can be
/// that of the target's own writer: the token tells.
bool passes_writer(const group::ProducerTable& producers, ProducerEpoch newest, BatchView batch) {
  if (batch.producer_epoch() != newest) return !is_later(batch.producer_epoch(), newest);
  if (batch.kind() == BatchKind::kEpoch) return true;
  const auto check =
      producers.check({kWriterProducer, newest}, batch.first_sequence(), batch.entry_count());
  return check.answer == group::ProducerTable::Answer::kFenced;
}

/// The source has judged the sequences. But a copy neither passes a fence nor adds too many.
Errc fence_problem(group::Group& group, BatchView batch) {
  if (batch.producer_epoch() == kNoEpoch) return Errc::kOk;
  const bool begins = batch.kind() == BatchKind::kEpoch;
  const auto known = group.producers.standing(batch.producer(), true, group.index.last_index());
  if (known && known->fence) {
    // Another value of the options harms no writer.
    if (batch.producer() == kOptionsProducer) return Errc::kOk;
    const ProducerEpoch epoch = batch.producer_epoch();
    const bool is_fenced = batch.producer() == kWriterProducer
                               ? passes_writer(group.producers, known->epoch, batch)
                               : epoch < known->epoch || (begins && epoch == known->epoch);
    return is_fenced ? Errc::kFenced : Errc::kOk;
  }
  const bool adds_fence = begins ? batch.is_fence() : is_reserved(batch.producer());
  if (!adds_fence) return Errc::kOk;
  group.producers.forget_committed(group.raft.commit_index());
  const ProducerEpoch unused =
      is_reserved(batch.producer()) ? successor_of(kNoEpoch) : group::kLastEpoch;
  const auto check = group.producers.check_epoch({batch.producer(), unused}, true);
  return check.answer == group::ProducerTable::Answer::kTooManyFences ? Errc::kTooManyFences
                                                                      : Errc::kOk;
}

}  // namespace

/// The batch names the checksum of the one before it. So it has one possible place: it cannot land
/// twice, nor behind a batch that was refused.
net::Connection::Taken AppendRequests::append_copy(const ClientRef& from, group::Group& group,
                                                   std::uint64_t request_id,
                                                   std::span<std::byte> batch_bytes) {
  const BatchView batch = BatchView::trusted(batch_bytes);
  const std::uint64_t stamp_ns = batch.header().timestamp_ns();
  const bool fits =
      batch.term() == group.raft.term() && !group.raft.noop_due() && group.index.continues(batch);
  if (!fits) {
    refuse_conflict(from, group, request_id, 0, batch.entry_count());
    return Taken::kYes;
  }
  const Errc problem = stamp_ns == 0 ? Errc::kInvalidRequest : fence_problem(group, batch);
  if (problem == Errc::kOk) return append_new(from, group, request_id, 0, batch_bytes, stamp_ns);
  refuse(from, request_id, 0, batch.entry_count(), problem);
  return Taken::kYes;
}

}  // namespace sluice::serving
