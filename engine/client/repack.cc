#include "engine/client/repack.h"

#include <algorithm>
#include <optional>
#include <span>

#include "wire/check.h"

namespace sluice::client {
namespace {

/// A batch begins with no more memory than this, whatever its predecessor needed: what a batch
/// costs and what is accounted for it stay close.
constexpr std::size_t kHintBytesMax = 16u << 10;

/// Adds what is left over behind a batch to it, if that is little. What was sent before stays as it
/// was: as a batch that is already in the log a node knows it again at once.
void absorb_rest(Lane& lane, const Router& router, AppendBatch& batch) {
  AppendBatch* const rest = Lane::Batches::after(batch);
  if (!rest || Lane::Batches::after(*rest) || batch.sealed() || rest->sealed()) return;
  if (rest->records != 0 || !batch.takes(rest->condition)) return;
  const std::size_t batch_bytes_max = router.batch_bytes_max();
  if (!lane.pace.split.is_rest(rest->load_bytes, lane.load_bytes(),
                               lane.split_place(batch_bytes_max))) {
    return;
  }
  if (batch.size_bytes() + rest->size_bytes() > batch_bytes_max) return;
  if (rest->unresolved < rest->entries.size()) return;
  if (lane.has_producer() && batch.next_sequence() != rest->sequence_of(0)) return;
  rest->for_each_entry([&](std::size_t i, std::span<const std::byte> data) {
    SLUICE_CHECK(lane.add(batch, data, rest->entries[i]));
  });
  lane.drop(*rest);
}

/// The node takes smaller batches than this one, which is never cut; or it has ended.
void refuse_atomic(Lane& lane, AppendBatch& batch) {
  const Sequence sequence = batch.sequence_of(0);
  const bool waits = !batch.entries.front().resolved;
  if (waits) lane.refuse(batch, batch.entries.front(), {.code = Errc::kTooLarge});
  lane.drop(batch);
  if (waits) lane.forgo(sequence);
}

/// Replaces an unsent batch by batches of what is still to be sent of it: some of its entries ended
/// meanwhile, or the node takes smaller batches than those that the client began with.
void rebuild(Lane& lane, const Router& router, AppendBatch& batch, std::uint64_t now_ns) {
  if (batch.records != 0) return refuse_atomic(lane, batch);
  AppendBatch* part = nullptr;
  std::optional<Sequence> refused;  // the first
  batch.for_each_entry([&](std::size_t i, std::span<const std::byte> data) {
    PendingEntry& entry = batch.entries[i];
    if (entry.resolved) return;
    if (BatchBuilder::size_for(data.size()) > router.batch_bytes_max()) {
      lane.refuse(batch, entry, {.code = Errc::kTooLarge});
      if (!refused) refused = batch.sequence_of(i);
      return;
    }
    const Sequence sequence = lane.has_producer() ? batch.sequence_of(i) : Sequence(0);
    const bool follows = part && (!lane.has_producer() || part->next_sequence() == sequence);
    if (!follows || !lane.add(*part, data, entry)) {
      part = &lane.open_batch(router, sequence, &batch, batch.size_bytes(), now_ns);
      part->condition = batch.condition;
      // The entry before it in the batch is from the same producer.
      if (i > 0 && part->condition.kind != Condition::Kind::kNone) {
        part->condition = {.kind = Condition::Kind::kLastIsMine};
      }
      SLUICE_CHECK(lane.add(*part, data, entry));
    }
  });
  lane.drop(batch);
  if (refused && lane.has_producer()) lane.forgo(*refused);
}

}  // namespace

AppendBatch* next_to_send(Lane& lane, const Router& router, std::uint64_t now_ns) {
  while (AppendBatch* batch = lane.next_unsent()) {
    const bool whole = batch->unresolved == batch->entries.size();
    if (whole && batch->size_bytes() <= router.batch_bytes_max()) {
      if (!lane.may_send(router.batch_bytes_max(), now_ns)) return nullptr;
      absorb_rest(lane, router, *batch);
      lane.seal(*batch, router.cluster());
      lane.size_hint_bytes = std::min(batch->size_bytes(), kHintBytesMax);
      return batch;
    }
    rebuild(lane, router, *batch, now_ns);
  }
  return nullptr;
}

}  // namespace sluice::client
