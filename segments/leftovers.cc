#include "segments/leftovers.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "segments/chunk_check.h"
#include "segments/names.h"
#include "wire/control.h"

namespace sluice::segments {
namespace {

using LeftBatches = std::map<Index, LeftBatch>;

/// The first batch that ends at `index` or after it.
LeftBatches::iterator reaching(LeftBatches& batches, Index index) {
  const auto at = batches.upper_bound(index);
  const bool overlaps = at != batches.begin() && std::prev(at)->second.entry.last_index() >= index;
  return overlaps ? std::prev(at) : at;
}

/// A batch cuts those that cannot be in one log with it. So a moved batch cuts nothing, nor does
/// one to which a salvage has given a new checksum.
void put_left(LeftBatches& batches, const LeftBatch& batch) {
  const auto at = reaching(batches, batch.entry.first_index);
  if (at != batches.end()) {
    const GroupIndex::Entry& other = at->second.entry;
    if (other.header_checksum == batch.entry.header_checksum) {
      if (!at->second.intact) at->second = batch;
      return;
    }
    const bool is_resealed = other.term == batch.entry.term &&
                             other.first_index == batch.entry.first_index &&
                             other.entry_count == batch.entry.entry_count;
    if (is_resealed) return;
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

/// Of two, the one of the later term has replaced the other.
const LeftBatch* successor_of(const LeftLog& left, const TrimPoint& end) {
  const LeftBatch* best = nullptr;
  const auto consider = [&](const LeftBatch& batch) {
    const bool continues = batch.entry.first_index == end.prev_index.next() &&
                           batch.previous_checksum == end.prev_checksum &&
                           batch.entry.term >= end.prev_term;
    if (continues && (best == nullptr || batch.entry.term > best->entry.term)) best = &batch;
  };
  if (const auto at = left.batches.find(end.prev_index.next()); at != left.batches.end()) {
    consider(at->second);
  }
  if (const auto at = left.successors.find(end.prev_checksum); at != left.successors.end()) {
    consider(left.loose.at(at->second));
  }
  return best;
}

/// A folded entry has no offset. The cut file of its segment has it too, so it was replaced there.
bool is_written_before(const GroupIndex::Entry& own, const GroupIndex::Entry& left) {
  if (own.last_epoch() != left.location.epoch) return own.last_epoch() < left.location.epoch;
  return own.folded != 0 || own.location.offset < left.location.offset;
}

/// Sets plan.end to the end of what stays of `kept`. Where the two differ, the log that was written
/// later counts, whatever its terms: a leader can replace entries by older ones (Raft, figure 8).
/// If a leader has sent the end of `kept` after the cut, it is in a newer segment, and the node has
/// reached that leader's term.
void find_common_end(const GroupIndex& kept, Term kept_term, const LeftLog& left,
                     const std::function<std::optional<std::uint64_t>(Index)>& checksum_at,
                     Continuation& plan) {
  plan.end = {kept.last_index(), kept.last_term(), kept.last_checksum()};
  for (auto at = left.batches.lower_bound(kept.first_index());
       at != left.batches.end() && at->first <= kept.last_index(); ++at) {
    const GroupIndex::Entry &own = *kept.find(at->first), &other = at->second.entry;
    const GroupIndex::Entry& last = *kept.find(kept.last_index());
    if (own.term == other.term) continue;
    if (own.term > other.term && !is_written_before(last, other)) continue;
    if (last.last_epoch() > other.location.epoch && kept_term > other.term) {
      plan.dropped = IndexRange{at->first, left.batches.rbegin()->second.entry.last_index()};
      return;
    }
    const Index before = at->first.prev();
    const bool is_start = before == kept.start().prev_index;
    if (!is_start && checksum_at(before) != at->second.previous_checksum) {
      plan.doubtful = kept.last_index();
      return;
    }
    plan.replaced = IndexRange{at->first, kept.last_index()};
    plan.end = is_start ? kept.start()
                        : TrimPoint{before, kept.find(before)->term, at->second.previous_checksum};
    return;
  }
}

/// Loose batches that no chain reaches still show how far the log went.
std::optional<IndexRange> rest_after(const LeftLog& left, Index first, Term term) {
  Index last;
  const auto consider = [&](const LeftBatch& batch) {
    if (batch.entry.term >= term) last = std::max(last, batch.entry.last_index());
  };
  for (const auto& [index, batch] : left.batches) consider(batch);
  for (const auto& [checksum, batch] : left.loose) consider(batch);
  return last >= first ? std::optional(IndexRange{first, last}) : std::nullopt;
}

bool begins_anew(const GroupIndex& kept, const std::optional<TrimPoint>& trim) {
  if (!trim || trim->prev_index <= kept.start().prev_index) return false;
  const GroupIndex::Entry* const entry = kept.find(trim->prev_index);
  return entry == nullptr || entry->term != trim->prev_term;
}

/// 0 for the trim that deletes its group: the record of the deletion counts instead.
/// The end of the chunks after the last one that was found. Their headers are damaged, but name the
/// file's epoch. So what they cover is no old content of a recycled file.
std::uint64_t end_of_claimed_chunks(const Options& options, const SegmentBytes& file,
                                    const SegmentScan& scan) {
  std::uint64_t end = kBlockBytes;
  if (!scan.chunks.empty()) end = scan.chunks.back().offset + scan.chunks.back().size_bytes;
  while (claims_chunk(options, file, end)) {
    const std::uint32_t size_bytes = claimed_chunk_bytes(file, end);
    if (size_bytes == 0 || size_bytes % kBlockBytes != 0 || size_bytes > options.chunk_bytes_max) {
      break;
    }
    end += size_bytes;
  }
  return end;
}

}  // namespace

void Leftovers::add(const Options& options, const SegmentBytes& file) {
  const SegmentScan scan = scan_segment(options, segment_name(file.epoch), file.bytes,
                                        [this](const FoundChunk&, const Record& r) { add(r); });
  pieces_.clear();
  const std::uint64_t claimed_end = end_of_claimed_chunks(options, file, scan);
  auto chunk = scan.chunks.begin();
  find_batches(options, file, 0, [&](const FoundBatch& found) {
    const Location& at = found.entry.location;
    if (std::uint64_t{at.offset} + at.size_bytes > file.end()) return;
    while (chunk != scan.chunks.end() && chunk->offset + chunk->size_bytes <= at.offset) ++chunk;
    const bool is_valid = chunk != scan.chunks.end() && chunk->valid && chunk->offset < at.offset;
    const auto bytes = file.at(at.offset, at.size_bytes);
    LeftBatch batch{found.entry, found.previous_checksum, files_,
                    is_valid || BatchView::parse_sealed(bytes, bytes.size())};
    // A node reads the payloads of the other kinds.
    if (!batch.intact && found.entry.kind != BatchKind::kData) return;
    if (found.entry.kind == BatchKind::kTrim)
      batch.trim_target = control_as<Trim>(BatchView::trusted(bytes)).value_or(Trim{}).first;
    LeftLog& log = logs[found.group];
    if (is_valid) return put_left(log.batches, batch);
    LeftBatch& known = log.loose.try_emplace(found.entry.header_checksum, batch).first->second;
    if (!known.intact) known = batch;
    // A batch with a damaged payload at the very end is more likely a torn write.
    if (chunk == scan.chunks.end() && (at.offset >= claimed_end || !batch.intact)) return;
    log.successors[found.previous_checksum] = found.entry.header_checksum;
  });
  ++files_;
}

void Leftovers::add(const Record& record) {
  switch (record.kind) {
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
      return add_bits(deleted, record.group, DeletedPage::read(record.bytes));
    case RecordKind::kBatch:
    case RecordKind::kMoved:
    case RecordKind::kPeer:
    case RecordKind::kStub:
      return;
  }
}

Continuation continue_log(const GroupIndex& kept, Term kept_term, LeftLog& left, Holes holes,
                          const std::function<std::optional<std::uint64_t>(Index)>& checksum_at) {
  link_loose(left);
  Index trim_asked;
  for (const auto& [first, batch] : left.batches)
    trim_asked = std::max(trim_asked, batch.trim_target);
  Continuation plan;
  if (begins_anew(kept, left.trim)) {
    plan.start = plan.end = *left.trim;
  } else {
    find_common_end(kept, kept_term, left, checksum_at, plan);
  }
  if (plan.dropped) return plan;
  const Index log_first = plan.start ? plan.start->prev_index.next() : kept.first_index();
  for (TrimPoint end = plan.end;;) {
    const LeftBatch* next = successor_of(left, end);
    if (next == nullptr) {
      const auto after =
          std::find_if(left.batches.upper_bound(end.prev_index), left.batches.end(),
                       [&](const auto& each) { return each.second.entry.term >= end.prev_term; });
      if (after == left.batches.end()) {
        plan.dropped = rest_after(left, end.prev_index.next(), end.prev_term);
        return plan;
      }
      next = &after->second;
      IndexRange hole{end.prev_index.next(), after->first.prev()};
      const bool is_later = next->entry.term > end.prev_term;
      if (is_later && hole.first > hole.last && !plan.batches.empty()) {
        // It names another predecessor, so the last batch was replaced.
        hole.first = plan.batches.back().entry.first_index;
        plan.batches.pop_back();
      }
      const bool is_empty = hole.first == log_first;
      if (is_empty || after->first <= trim_asked) {
        // No entry before the hole is left, or the record of the trim is lost.
        if (!is_empty) plan.trimmed = IndexRange{log_first, hole.last};
        plan.batches.clear();
        plan.lost.clear();
        plan.doubtful = Index{};
        plan.start = plan.end = TrimPoint{hole.last, next->entry.term, next->previous_checksum};
      } else if (is_later && hole.first <= hole.last) {
        plan.doubtful = hole.first.prev();
      }
      if (holes == Holes::kEndTheLog && !is_empty && after->first > trim_asked) {
        plan.dropped = rest_after(left, hole.first, end.prev_term);
        return plan;
      }
      hole.first = std::max(hole.first, trim_asked);
      if (hole.first <= hole.last) plan.lost.push_back(hole);
    }
    plan.batches.push_back(*next);
    end = {next->entry.last_index(), next->entry.term, next->entry.header_checksum};
  }
}

}  // namespace sluice::segments
