#include "segments/leftovers.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "segments/names.h"

namespace sluice::segments {
namespace {

using LeftBatches = std::map<Index, LeftBatch>;

/// The first batch that ends at `index` or after it.
LeftBatches::iterator reaching(LeftBatches& batches, Index index) {
  const auto at = batches.upper_bound(index);
  const bool overlaps = at != batches.begin() && std::prev(at)->second.entry.last_index() >= index;
  return overlaps ? std::prev(at) : at;
}

/// A batch cuts those that cannot be in one log with it. So a moved batch cuts nothing.
void put_left(LeftBatches& batches, const LeftBatch& batch) {
  const auto at = reaching(batches, batch.entry.first_index);
  if (at != batches.end()) {
    const GroupIndex::Entry& other = at->second.entry;
    if (other.header_checksum == batch.entry.header_checksum) {
      if (!at->second.intact) at->second = batch;
      return;
    }
    if (other.first_index <= batch.entry.last_index() || other.term < batch.entry.term) {
      batches.erase(at, batches.end());
    }
  }
  batches.emplace(batch.entry.first_index, batch);
}

/// Adds the loose batches that a later batch names as its predecessors.
void link_loose(LeftLog& left) {
  for (auto at = left.batches.end(); at != left.batches.begin();) {
    --at;
    const auto before = left.loose.find(at->second.previous_checksum);
    if (before == left.loose.end() || before->second.entry.last_index().next() != at->first) {
      continue;
    }
    const GroupIndex::Entry& entry = before->second.entry;
    const auto other = reaching(left.batches, entry.first_index);
    if (other->second.entry.header_checksum == entry.header_checksum && other->second.intact) {
      continue;
    }
    left.batches.erase(other, at);
    left.batches.emplace(entry.first_index, before->second);
  }
}

const LeftBatch* successor_of(const LeftLog& left, const TrimPoint& end) {
  const auto continues = [&](const LeftBatch& batch) {
    return batch.entry.first_index == end.prev_index.next() &&
           batch.previous_checksum == end.prev_checksum && batch.entry.term >= end.prev_term;
  };
  const auto at = left.batches.find(end.prev_index.next());
  if (at != left.batches.end()) return continues(at->second) ? &at->second : nullptr;
  const auto loose = left.successors.find(end.prev_checksum);
  if (loose == left.successors.end()) return nullptr;
  const LeftBatch& batch = left.loose.at(loose->second);
  return continues(batch) ? &batch : nullptr;
}

/// The end of what stays of `kept`: a newer leader may have replaced its last batches.
TrimPoint common_end(const GroupIndex& kept, const LeftLog& left,
                     const std::function<std::optional<std::uint64_t>(Index)>& checksum_at) {
  for (auto at = left.batches.lower_bound(kept.first_index());
       at != left.batches.end() && at->first <= kept.last_index(); ++at) {
    if (kept.find(at->first)->term >= at->second.entry.term) continue;
    const Index before = at->first.prev();
    if (before == kept.start().prev_index) return kept.start();
    if (checksum_at(before) != at->second.previous_checksum) break;
    return {before, kept.find(before)->term, at->second.previous_checksum};
  }
  return {kept.last_index(), kept.last_term(), kept.last_checksum()};
}

bool begins_anew(const GroupIndex& kept, const std::optional<TrimPoint>& trim) {
  if (!trim || trim->prev_index <= kept.start().prev_index) return false;
  const GroupIndex::Entry* const entry = kept.find(trim->prev_index);
  return entry == nullptr || entry->term != trim->prev_term;
}

Index target_of(BatchView trim) {
  const auto entry = *trim.begin();
  std::uint64_t first = 0;
  if (entry.size() == sizeof first) std::memcpy(&first, entry.data(), sizeof first);
  return Index(first);
}

}  // namespace

void Leftovers::add(const Options& options, const SegmentBytes& file) {
  const SegmentScan scan = scan_segment(options, segment_name(file.epoch), file.bytes,
                                        [this](const FoundChunk&, const Record& r) { add(r); });
  pieces_.clear();
  auto chunk = scan.chunks.begin();
  find_batches(options, file, 0, [&](const FoundBatch& found) {
    const Location& at = found.entry.location;
    if (std::uint64_t{at.offset} + at.size_bytes > file.end()) return;
    while (chunk != scan.chunks.end() && chunk->offset + chunk->size_bytes <= at.offset) ++chunk;
    const bool is_valid = chunk != scan.chunks.end() && chunk->valid && chunk->offset < at.offset;
    const auto bytes = file.at(at.offset, at.size_bytes);
    const LeftBatch batch{found.entry, found.previous_checksum, files_,
                          is_valid || BatchView::parse_sealed(bytes, bytes.size())};
    // A node reads the payloads of the other kinds.
    if (!batch.intact && found.entry.kind != BatchKind::kData) return;
    LeftLog& log = logs[found.group];
    if (is_valid) return put_left(log.batches, batch);
    LeftBatch& known = log.loose.try_emplace(found.entry.header_checksum, batch).first->second;
    if (!known.intact) known = batch;
    if (chunk == scan.chunks.end()) return;
    log.successors[found.previous_checksum] = found.entry.header_checksum;
  });
  ++files_;
}

void Leftovers::add(const Record& record) {
  switch (record.kind) {
    case RecordKind::kBatch:
    case RecordKind::kMoved:
      if (const auto batch = BatchView::trusted(record.bytes); batch.kind() == BatchKind::kTrim) {
        logs[record.group].trim_asked = std::max(logs[record.group].trim_asked, target_of(batch));
      }
      return;
    case RecordKind::kHardState:
      logs[record.group].term = std::max(logs[record.group].term, hard_state_of(record).term);
      return;
    case RecordKind::kProducers:
      return pieces_.push_back(record);
    case RecordKind::kTrim:
    case RecordKind::kLogStart: {
      LeftLog& log = logs[record.group];
      const std::vector<Record> pieces = std::exchange(pieces_, {});
      if (log.trim && log.trim->prev_index > trim_point_of(record).prev_index) return;
      log.trim = trim_point_of(record);
      log.remembered.clear();
      for (const Record& piece : pieces) {
        if (piece.group != record.group || piece.location.seq != record.location.seq) continue;
        log.remembered.emplace_back(piece.bytes.begin(), piece.bytes.end());
      }
      return;
    }
    case RecordKind::kDeleted:
      for (std::size_t i = 0; i < DeletedPage::kBytes; ++i) {
        deleted[record.group].bits[i] |= std::to_integer<std::uint8_t>(record.bytes[i]);
      }
      return;
    case RecordKind::kPeer:
    case RecordKind::kStub:
      return;
  }
}

Continuation continue_log(const GroupIndex& kept, LeftLog& left, Holes holes,
                          const std::function<std::optional<std::uint64_t>(Index)>& checksum_at) {
  link_loose(left);
  Continuation plan;
  if (begins_anew(kept, left.trim)) plan.start = left.trim;
  TrimPoint end = plan.end = plan.start ? *plan.start : common_end(kept, left, checksum_at);
  for (;;) {
    const LeftBatch* next = successor_of(left, end);
    if (next == nullptr) {
      const auto after =
          std::find_if(left.batches.upper_bound(end.prev_index), left.batches.end(),
                       [&](const auto& each) { return each.second.entry.term >= end.prev_term; });
      if (after == left.batches.end()) return plan;
      next = &after->second;
      const IndexRange hole{std::max(end.prev_index.next(), left.trim_asked), after->first.prev()};
      const bool is_empty = plan.batches.empty() && (plan.start || kept.batch_count() == 0);
      if (is_empty || after->first <= left.trim_asked) {
        // The record of the trim is lost, or no entry before the hole is left.
        plan.batches.clear();
        plan.lost.clear();
        plan.start = plan.end = {hole.last, next->entry.term, next->previous_checksum};
      } else if (holes == Holes::kEndTheLog) {
        plan.dropped = {end.prev_index.next(), left.batches.rbegin()->second.entry.last_index()};
        return plan;
      }
      if (hole.first <= hole.last) plan.lost.push_back(hole);
    }
    plan.batches.push_back(*next);
    end = {next->entry.last_index(), next->entry.term, next->entry.header_checksum};
  }
}

}  // namespace sluice::segments
