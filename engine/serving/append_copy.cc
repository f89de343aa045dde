// AppendRequests: batches that are copied from another log (wire/README.md, "Copies").
#include "engine/serving/append.h"

namespace sluice::serving {
namespace {

/// The source has judged the sequences. But a copy neither passes a fence nor adds too many.
Errc fence_problem(group::Group& group, BatchView batch) {
  if (batch.producer_epoch() == kNoEpoch) return Errc::kOk;
  const bool begins = batch.kind() == BatchKind::kEpoch;
  const auto known = group.producers.standing(batch.producer(), true, group.index.last_index());
  if (known && known->fence) {
    const ProducerEpoch epoch = batch.producer_epoch();
    const bool is_older = is_reserved(batch.producer()) ? precedes_in_cycle(epoch, known->epoch)
                                                        : epoch < known->epoch;
    // The target's own writer may have got the same epoch as one of the source.
    const bool has_other_token =
        batch.producer() == kWriterProducer && !begins && epoch == known->epoch &&
        group.producers.check({kWriterProducer, epoch}, batch.first_sequence(), 1).answer ==
            group::ProducerTable::Answer::kFenced;
    return is_older || has_other_token || (begins && epoch == known->epoch) ? Errc::kFenced
                                                                            : Errc::kOk;
  }
  if (!begins || !batch.is_fence()) return Errc::kOk;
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
