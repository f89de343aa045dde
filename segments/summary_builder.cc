#include "segments/summary_builder.h"

#include <limits>
#include <utility>

#include "wire/check.h"

namespace sluice::segments {
namespace {

/// A start knows only the latest time of a run, so a retention by age can be this late.
constexpr std::uint64_t kRunNsMax = 600'000'000'000;

}  // namespace

// These three run for each batch that a node appends.

[[gnu::always_inline]] inline bool SummaryBuilder::continues(std::size_t position,
                                                             const wire::BatchHeader& batch) const {
  if (position == kNone) return false;
  const SummaryItem& run = items_[position].item;
  return batch.previous_checksum() == run.last_checksum() && batch.term() == run.term() &&
         batch.first_index() == run.first_index() + run.entry_count() &&
         run.batch_count() < kRunBatchesMax &&
         batch.entry_count() <= std::numeric_limits<std::uint32_t>::max() - run.entry_count() &&
         batch.timestamp_ns() - items_[position].first_stamp_ns <= kRunNsMax;
}

[[gnu::always_inline]] inline void SummaryBuilder::extend(Item& run, const Location& at,
                                                          std::uint64_t header_checksum,
                                                          std::uint32_t entry_count,
                                                          const BatchFacts& facts) {
  SummaryItem& item = run.item;
  item.mutate_last_checksum(header_checksum);
  item.mutate_size_bytes(item.size_bytes() + at.size_bytes);
  item.mutate_entry_count(item.entry_count() + entry_count);
  if (at.size_bytes > item.largest_bytes()) item.mutate_largest_bytes(at.size_bytes);
  item.mutate_batch_count(static_cast<std::uint16_t>(item.batch_count() + 1));
  if (facts.producer != kNoProducer) item.mutate_has_producers(1);
  run.run.add(at, header_checksum, entry_count, facts);
}

[[gnu::always_inline]] inline void SummaryBuilder::add_data(const wire::BatchHeader& batch,
                                                            const Location& at, bool moves,
                                                            Open& open) {
  const std::size_t& position = moves ? open.moved : open.appended;
  if (!continues(position, batch)) begin_run(batch, at.seq, moves, open);
  Item& run = items_[position];
  // A step back must not end the run: a summary of Sluice 0.2 is made anew with the same offsets.
  if (batch.timestamp_ns() > run.item.stamp_ns()) run.item.mutate_stamp_ns(batch.timestamp_ns());
  const bool has_epoch = batch.version() != 1;  // as BatchView::producer() reads it
  extend(
      run, at, batch.header_checksum(), batch.entry_count(),
      {.producer = ProducerId(has_epoch ? batch.producer() & kProducerIdMax : batch.producer()),
       .first_sequence = Sequence(batch.first_sequence()),
       .epoch = ProducerEpoch(static_cast<std::uint16_t>(has_epoch ? batch.producer() >> 48 : 0))});
}

void SummaryBuilder::add(std::span<const std::byte> chunk) {
  const auto& header = *reinterpret_cast<const ChunkHeader*>(chunk.data());
  if (front_.first_seq == ChunkSeq{}) {
    front_.first_seq = ChunkSeq(header.seq());
    front_.previous_checksum = header.previous_checksum();
  }
  front_.last_seq = ChunkSeq(header.seq());
  front_.last_checksum = header.checksum();
  front_.oldest_epoch = Epoch(header.oldest_epoch());
  front_.end_offset = header.offset() + header.size_bytes();
  if (header.record_count() == 0) return;
  last_record_seq_ = front_.last_seq;

  const std::span descriptors(reinterpret_cast<const RecordDescriptor*>(
                                  chunk.data() + kChunkHeaderBytes + header.records_bytes()),
                              header.record_count());
  std::uint64_t moved_bytes = 0;
  Open* open = nullptr;  // of `group`
  GroupId group;
  for (const RecordDescriptor& descriptor : descriptors) {
    const auto kind = static_cast<RecordKind>(descriptor.kind());
    const Location at{ChunkSeq(header.seq()), front_.epoch, header.offset() + descriptor.offset(),
                      descriptor.size_bytes()};
    const std::byte* const bytes = chunk.data() + descriptor.offset();
    if (kind == RecordKind::kMoved) moved_bytes += at.size_bytes + kDescriptorBytes;
    const auto* const batch =
        is_batch(kind) ? reinterpret_cast<const wire::BatchHeader*>(bytes) : nullptr;
    if (batch == nullptr || static_cast<BatchKind>(batch->kind()) != BatchKind::kData) {
      add_record({kind, GroupId(descriptor.group()), at, {bytes, at.size_bytes}});
      continue;
    }
    if (open == nullptr || group != GroupId(descriptor.group())) {
      group = GroupId(descriptor.group());
      open = &groups_[group];
    }
    add_data(*batch, at, kind == RecordKind::kMoved, *open);
  }
  if (moved_bytes == 0) return;
  SegmentInfo sums;
  sums.count_chunk(header.size_bytes(), header.records_bytes() + descriptors.size_bytes(),
                   moved_bytes);
  front_.padding_bytes += static_cast<std::uint32_t>(sums.padding_bytes);
}

/// Precondition: it is no batch of data.
void SummaryBuilder::add_record(const Record& record) {
  std::size_t position = kNone;
  switch (record.kind) {
    case RecordKind::kBatch:
    case RecordKind::kMoved: {
      Open& open = groups_[record.group];
      const BatchView batch = BatchView::trusted(record.bytes);
      if (record.kind == RecordKind::kBatch) cut_run(open.appended, batch.first_index());
      open.appended = open.moved = kNone;
      return put_copy(record, position);
    }
    case RecordKind::kHardState:
      return put_copy(record, groups_[record.group].hard_state);
    case RecordKind::kTrim:
    case RecordKind::kLogStart:
      return add_trim(record, groups_[record.group]);
    case RecordKind::kProducers:
      put_copy(record, position);
      return groups_[record.group].next_pieces.push_back(position);
    case RecordKind::kPeer:
      return put_copy(record,
                      peers_.try_emplace(peer_directory_of(record).node, kNone).first->second);
    case RecordKind::kDeleted:
      return put_copy(record, deleted_.try_emplace(record.group, kNone).first->second);
    case RecordKind::kStub:
      return;
  }
}

/// A run is replayed at the place of its first batch. The first batch of a run may cut the log,
/// so batches that move after it must not join a run before it.
void SummaryBuilder::begin_run(const wire::BatchHeader& batch, ChunkSeq seq, bool moves,
                               Open& open) {
  if (!moves) {
    cut_run(open.appended, Index(batch.first_index()));
    open.moved = kNone;
  }
  (moves ? open.moved : open.appended) = items_.size();
  const RecordKind kind = moves ? RecordKind::kMoved : RecordKind::kBatch;
  items_.push_back(
      {.item = {batch.first_index(), batch.term(), batch.previous_checksum(), 0, 0, seq.value(),
                batch.group(), 0, 0, 0, 0, 0, static_cast<std::uint8_t>(kind), 0},
       .first_stamp_ns = batch.timestamp_ns()});
}

/// Leaves out the batches that a new leader has replaced. Only a whole run can be folded.
void SummaryBuilder::cut_run(std::size_t position, Index from) {
  if (position == kNone) return;
  Item& run = items_[position];
  const GroupIndex::Entry whole = folded_entry(front_.epoch, run.item);
  if (from <= whole.first_index || from > whole.last_index()) return;
  std::vector<std::byte> bytes(run.run.size_bytes());
  run.run.write(bytes);
  const auto batches = read_run(bytes, whole);
  if (!batches || batches->entries.front().last_index() >= from) return;
  run.run = {};
  run.item.mutate_size_bytes(0);
  run.item.mutate_entry_count(0);
  run.item.mutate_largest_bytes(0);
  run.item.mutate_batch_count(0);
  for (std::size_t i = 0; batches->entries[i].last_index() < from; ++i) {
    const GroupIndex::Entry& batch = batches->entries[i];
    extend(run, batch.location, batch.header_checksum, batch.entry_count, batches->facts[i]);
  }
}

/// Of a group's trims the newest counts. A log start stays, because it voids the batches before it.
void SummaryBuilder::add_trim(const Record& record, Open& open) {
  for (const std::size_t piece : open.trim_pieces) drop(piece);
  open.trim_pieces = std::exchange(open.next_pieces, {});
  if (open.trim != kNone) drop(std::exchange(open.trim, kNone));
  std::size_t position = kNone;
  put_copy(record, position);
  if (record.kind == RecordKind::kTrim) {
    open.trim = position;
  } else {
    open.appended = open.moved = kNone;
  }
}

/// Replaces the item at `position`, or adds one and sets `position`.
void SummaryBuilder::put_copy(const Record& record, std::size_t& position) {
  if (position == kNone) {
    position = items_.size();
    items_.emplace_back();
  }
  const Location& at = record.location;
  items_[position].item = {0,
                           0,
                           0,
                           0,
                           0,
                           at.seq.value(),
                           record.group.value(),
                           at.offset,
                           at.size_bytes,
                           0,
                           0,
                           0,
                           static_cast<std::uint8_t>(record.kind),
                           0};
  items_[position].copy.assign(record.bytes.begin(), record.bytes.end());
}

void SummaryBuilder::drop(std::size_t position) {
  items_[position] = {.item = {}, .dropped = true};
}

SummaryBuilder::Built SummaryBuilder::build(const Options& options, bool sealed) const {
  SLUICE_CHECK(front_.last_seq != ChunkSeq{});
  Built built{front_, {}};
  Summary& summary = built.summary;
  summary.sealed = sealed;
  std::size_t runs_bytes = 0;
  for (const Item& each : items_) {
    if (each.dropped) continue;
    summary.items.push_back(each.item);
    summary.copies.insert(summary.copies.end(), each.copy.begin(), each.copy.end());
    if (each.item.batch_count() != 0) runs_bytes += each.run.size_bytes();
  }
  std::size_t offset = summary.front_bytes();
  built.file.resize(offset + runs_bytes);
  auto item = summary.items.begin();
  for (const Item& each : items_) {
    if (each.dropped) continue;
    if (each.item.batch_count() != 0) {
      item->mutate_offset(static_cast<std::uint32_t>(offset));
      each.run.write(std::span(built.file).subspan(offset, each.run.size_bytes()));
      offset += each.run.size_bytes();
    }
    ++item;
  }
  write_summary_front(std::span(built.file).first(summary.front_bytes()), options, summary);
  return built;
}

}  // namespace sluice::segments
