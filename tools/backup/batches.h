// Batches on their way from one log into another.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "engine/codec/decompressor.h"
#include "segments/record.h"
#include "tools/cli/errors.h"
#include "wire/check.h"
#include "wire/compressed_batch.h"

namespace sluice::tools::backup {

using Bytes = std::vector<std::byte>;
/// The end of a batch, which the next batch of its log names.
using Point = segments::TrimPoint;

[[nodiscard]] inline Point end_of(BatchView batch) {
  return {batch.last_index(), batch.term(), batch.header_checksum()};
}
[[nodiscard]] inline bool follows(BatchView batch, const Point& before) {
  return batch.first_index() == before.prev_index.next() && batch.term() >= before.prev_term &&
         batch.previous_checksum() == before.prev_checksum;
}
/// Returns a start for a log whose earlier batches are lost. Their term is at most this one's.
[[nodiscard]] inline Point assumed_start(BatchView first) {
  return {first.first_index().prev(), first.term(), first.previous_checksum()};
}
[[nodiscard]] inline std::uint64_t time_of(BatchView batch) {
  return batch.header().timestamp_ns();
}
[[nodiscard]] inline bool is_of_clients(BatchView batch) {
  return batch.kind() == BatchKind::kData || batch.kind() == BatchKind::kEpoch;
}

/// True if the bases of a log that is compacted from this index on stand for all entries after
/// `last`. 0: it is not compacted.
[[nodiscard]] inline bool is_compacted_after(Index compacted_from, Index last) {
  return compacted_from != Index{} && compacted_from <= last.next();
}

/// Precondition: `bytes` are whole batches that were verified.
[[nodiscard]] inline std::vector<BatchView> batches_in(std::span<const std::byte> bytes) {
  std::vector<BatchView> all;
  for (; !bytes.empty(); bytes = bytes.subspan(all.back().size_bytes()))
    all.push_back(BatchView::trusted(bytes));
  return all;
}

/// Returns the batch without its compression. Throws Failure.
[[nodiscard]] inline BatchView plain_form(BatchView batch, codec::Decompressor& decompressor) {
  const Result<BatchView> plain = decompressor.plain(batch);
  if (!plain) throw Failure(codec::explain(batch, plain.error()));
  return *plain;
}

/// The first `count` entries of a batch, unsealed and not compressed.
inline BatchView first_entries(BatchView batch, std::uint64_t count, Bytes& buffer) {
  codec::Decompressor decompressor;
  batch = plain_form(batch, decompressor);
  buffer.resize(batch.size_bytes());
  BatchBuilder builder(
      buffer,
      {.kind = batch.kind(), .producer = batch.producer(), .epoch = batch.producer_epoch()});
  for (auto entry = batch.begin(); builder.entry_count() < count; ++entry)
    SLUICE_CHECK(builder.append(*entry));
  return builder.finish();
}

/// The place of a batch in another log.
struct NewPlace {
  ClusterId cluster;
  GroupId group;
  Term term;
  Point behind;
  Sequence first_sequence;
  std::uint64_t time_ns = 0;
};

/// Appends the batch to `out`, sealed for its new place. The view is valid until `out` changes.
inline BatchView reseal(BatchView batch, const NewPlace& place, Bytes& out) {
  out.insert(out.end(), batch.bytes().begin(), batch.bytes().end());
  const std::span<std::byte> bytes = std::span(out).last(batch.size_bytes());
  auto& header = *reinterpret_cast<wire::BatchHeader*>(bytes.data());
  header.mutate_cluster(place.cluster.value());
  header.mutate_group(place.group.value());
  header.mutate_first_sequence(place.first_sequence.value());
  seal_batch(bytes, {place.term, place.behind.prev_index.next(), place.behind.prev_checksum,
                     place.time_ns});
  return BatchView::trusted(bytes);
}

}  // namespace sluice::tools::backup
