#include "segments/batch_search.h"

#include <algorithm>
#include <limits>

#include "wire/checksum.h"

namespace sluice::segments {
namespace {

constexpr std::size_t kBatchChecksumOffset = 8;

bool is_sealed_header(const Options& options, std::span<const std::byte> bytes) {
  const auto& header = *reinterpret_cast<const wire::BatchHeader*>(bytes.data());
  return header.magic() == kBatchMagic && ClusterId(header.cluster()) == options.cluster &&
         header.header_checksum() == header_checksum(bytes, kBatchChecksumOffset) &&
         header.size_bytes() >= kBatchHeaderBytes && header.size_bytes() % 8 == 0 &&
         header.term() != 0 && header.first_index() != 0 && header.entry_count() != 0 &&
         header.first_index() <= std::numeric_limits<std::uint64_t>::max() - header.entry_count();
}

FoundBatch found_at(const SegmentBytes& segment, std::uint64_t offset) {
  const auto& header =
      *reinterpret_cast<const wire::BatchHeader*>(segment.at(offset, kBatchHeaderBytes).data());
  const auto kind = static_cast<BatchKind>(header.kind());
  const bool has_epoch = header.version() != 1;  // as BatchView::producer() reads it
  const Location at{{}, segment.epoch, static_cast<std::uint32_t>(offset), header.size_bytes()};
  return {
      GroupId(header.group()),
      {Index(header.first_index()), header.header_checksum(), Term(header.term()), at,
       header.entry_count(), kind},
      {.producer = ProducerId(header.producer() & (has_epoch ? kProducerIdMax : ~0ull)),
       .first_sequence = Sequence(header.first_sequence()),
       .kind = kind,
       .epoch = ProducerEpoch(static_cast<std::uint16_t>(has_epoch ? header.producer() >> 48 : 0))},
      header.previous_checksum()};
}

void push_part(RunBatches& parts, const GroupIndex::Entry& run, const FoundBatch& batch) {
  parts.entries.push_back(batch.entry);
  parts.entries.back().moved = run.moved;
  parts.facts.push_back(batch.facts);
}

}  // namespace

GroupIndex::Entry gap_in(const GroupIndex::Entry& run, Index first, Index last,
                         std::uint64_t last_checksum) {
  GroupIndex::Entry gap = run;
  gap.first_index = first;
  gap.entry_count = static_cast<std::uint32_t>(last - first + 1);
  gap.header_checksum = last_checksum;
  gap.location.offset = 0;
  gap.location.size_bytes = static_cast<std::uint32_t>(std::uint64_t{run.location.size_bytes} *
                                                       gap.entry_count / run.entry_count);
  gap.folded = 1;
  return gap;
}

std::uint64_t find_batches(const Options& options, const SegmentBytes& segment,
                           std::uint64_t offset,
                           const std::function<void(const FoundBatch&)>& on_batch) {
  while (offset + kBatchHeaderBytes <= segment.end()) {
    if (!is_sealed_header(options, segment.at(offset, kBatchHeaderBytes))) {
      offset += 8;
      continue;
    }
    const FoundBatch batch = found_at(segment, offset);
    on_batch(batch);
    offset += batch.entry.location.size_bytes;
  }
  return offset;
}

void BatchSearch::add(FoundBatch batch) {
  if (batch.entry.kind != BatchKind::kData) return;
  batch.entry.location.seq = seq_;
  by_checksum_.try_emplace(batch.entry.header_checksum, batch);
  if (batch.entry.location.offset >= intact_to_) return;
  successors_.try_emplace({batch.group, batch.entry.term, batch.previous_checksum},
                          batch.entry.header_checksum);
}

RunBatches BatchSearch::parts_of(const GroupIndex::Entry& run) const {
  RunBatches parts;
  Index last = run.last_index();
  std::uint64_t checksum = run.header_checksum;
  while (last >= run.first_index) {
    const auto at = by_checksum_.find(checksum);
    if (at == by_checksum_.end() || at->second.entry.last_index() != last ||
        at->second.entry.first_index < run.first_index) {
      parts.entries.push_back(gap_in(run, run.first_index, last, checksum));
      parts.facts.push_back({.producer = {}, .first_sequence = {}, .kind = BatchKind::kData});
      break;
    }
    push_part(parts, run, at->second);
    last = at->second.entry.first_index.prev();
    checksum = at->second.previous_checksum;
  }
  std::ranges::reverse(parts.entries);
  std::ranges::reverse(parts.facts);
  return parts;
}

/// A leader writes one batch at each index. So a batch of the run's term is the one that the run
/// has there (Raft §5.3).
RunBatches BatchSearch::parts_of(const GroupIndex::Entry& run, GroupId group,
                                 std::uint64_t previous_checksum) const {
  RunBatches parts;
  Index first = run.first_index;
  for (;;) {
    const auto at = successors_.find({group, run.term, previous_checksum});
    if (at == successors_.end()) break;
    const FoundBatch& batch = by_checksum_.at(at->second);
    if (batch.entry.first_index != first || batch.entry.last_index() >= run.last_index()) break;
    push_part(parts, run, batch);
    first = batch.entry.last_index().next();
    previous_checksum = batch.entry.header_checksum;
  }
  const RunBatches rest = parts_of(gap_in(run, first, run.last_index(), run.header_checksum));
  parts.entries.insert(parts.entries.end(), rest.entries.begin(), rest.entries.end());
  parts.facts.insert(parts.facts.end(), rest.facts.begin(), rest.facts.end());
  return parts;
}

}  // namespace sluice::segments
