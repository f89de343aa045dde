#include "segments/replay.h"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <set>
#include <string>
#include <utility>

#include "segments/replay_group.h"
#include "wire/batch.h"
#include "wire/check.h"

namespace sluice::segments {

void Replay::Segment::note_stamp(std::uint64_t ns) {
  constexpr std::uint64_t kSecond = 1'000'000'000;
  // The index gets whole seconds. Another rounding here would add to that error.
  const bool same = !stamps.empty() && stamps.back().ns / kSecond == ns / kSecond;
  if (!same) stamps.push_back({facts.size(), ns});
}

/// The next fact is of this place.
Replay::Segment& Replay::segment_for(const Location& at) {
  const Epoch before = std::exchange(adding_, at.epoch);
  // The segment before may have room for twice its records.
  if (before != adding_ && before != Epoch{}) {
    segments_[before].facts.shrink_to_fit();
    segments_[before].stamps.shrink_to_fit();
  }
  Segment& segment = segments_[adding_];
  if (segment.chunks.empty() || segment.chunks.back() != at.seq) segment.chunks.push_back(at.seq);
  return segment;
}

void Replay::add(const Digest& digest) {
  for (const Digest::Segment& each : digest.segments) {
    add(each.summary, each.spans);
    Segment& segment = segments_[each.summary.epoch];
    segment.spans = each.spans;
    segment.spanned_batches = each.spanned_batches;
    segment.spanned_bytes = each.spanned_bytes;
  }
}

void Replay::add(const Summary& summary, std::span<const DigestSpan> spans) {
  std::span<const std::byte> copies = summary.copies;
  segments_[summary.epoch].facts.reserve(summary.items.size());
  for (const SummaryItem& item : summary.items) {
    const auto kind = static_cast<RecordKind>(item.kind());
    const Location at{ChunkSeq(item.seq()), summary.epoch, item.offset(), item.size_bytes()};
    if (item.batch_count() == 0) {
      add(Record{kind, GroupId(item.group()), at, copies.first(at.size_bytes)});
      copies = copies.subspan(at.size_bytes);
      continue;
    }
    Segment& segment = segment_for(at);
    segment.note_stamp(item.stamp_ns());
    segment.facts.push_back({.group = GroupId(item.group()),
                             .offset = at.offset,
                             .size_bytes = at.size_bytes,
                             .chunk = static_cast<std::uint32_t>(segment.chunks.size() - 1),
                             .first_index = Index(item.first_index()),
                             .term = Term(item.term()),
                             .header_checksum = item.last_checksum(),
                             .previous_checksum = item.previous_checksum(),
                             .producer = {},
                             .first_sequence = {},
                             .entry_count = item.entry_count(),
                             .epoch = {},
                             .batch_kind = BatchKind::kData,
                             .kind = kind,
                             .largest_bytes = item.largest_bytes(),
                             .folded = item.batch_count(),
                             .has_producers = item.has_producers() != 0});
    if (is_span(item) && !spans.empty()) {
      segment.facts.back().spans = true;
      segment.facts.back().offset = span_entry(summary.epoch, item, spans.front()).location.offset;
      spans = spans.subspan(1);
    }
  }
  Segment& segment = segments_[summary.epoch];
  segment.summarized = segment.facts.size();
  segment.padding_bytes = summary.padding_bytes;
  segment.unfolds = !summary.sealed;
}

void Replay::add(const Record& record) {
  Segment& segment = segment_for(record.location);
  Fact fact;
  fact.group = record.group;
  fact.offset = record.location.offset;
  fact.size_bytes = record.location.size_bytes;
  fact.chunk = static_cast<std::uint32_t>(segment.chunks.size() - 1);
  fact.kind = record.kind;
  if (is_batch(record.kind)) {
    const BatchView batch = BatchView::trusted(record.bytes);
    fact.first_index = batch.first_index();
    fact.term = batch.term();
    fact.header_checksum = batch.header_checksum();
    fact.previous_checksum = batch.previous_checksum();
    fact.producer = batch.producer();
    fact.first_sequence = batch.first_sequence();
    fact.entry_count = batch.entry_count();
    fact.epoch = batch.producer_epoch();
    fact.batch_kind = batch.kind();
    fact.largest_bytes = batch.size_bytes();
    segment.note_stamp(batch.header().timestamp_ns());
  }
  if (has_bytes(fact)) segment.bytes.emplace_back(record.bytes.begin(), record.bytes.end());
  segment.facts.push_back(fact);
}

GroupIndex::Entry Replay::entry_of(const Fact& fact, Location at) {
  if (fact.folded != 0) at.seq = ChunkSeq{};
  return {fact.first_index,
          fact.header_checksum,
          fact.term,
          at,
          fact.entry_count,
          fact.batch_kind,
          fact.kind == RecordKind::kMoved,
          fact.spans,
          fact.folded};
}

void Replay::apply_batch(const Fact& fact, const Location& at, std::uint64_t stamp_ns, bool unfolds,
                         const DigestSpan* span, Building& group) {
  const auto seconds = [](std::uint64_t ns) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(ns / 1'000'000'000, 0xFFFF'FFFF));
  };
  const bool moved = fact.kind == RecordKind::kMoved;
  const Building::Held held{entry_of(fact, at),
                            {fact.producer, fact.first_sequence, fact.batch_kind,
                             fact.has_producers, fact.epoch, seconds(stamp_ns)},
                            fact.previous_checksum,
                            fact.largest_bytes,
                            span != nullptr ? seconds(span->first_stamp_ns()) : 0};
  if (fact.spans) group.spans.push_back(held.entry);
  const auto add = [&](const Building::Held& one) {
    moved ? group.add_moved(one) : group.add(one);
  };
  if (fact.folded != 0 && unfolds) {
    std::ranges::for_each(group.parts_of(held), add);
  } else {
    add(held);
  }
}

void Replay::apply(const Fact& fact, const Location& at, std::vector<std::byte> bytes,
                   Building& group) {
  GroupState& state = group.state;
  const Record record{fact.kind, fact.group, at, bytes};
  switch (fact.kind) {
    case RecordKind::kBatch:
    case RecordKind::kMoved:
      state.others[fact.first_index] = std::move(bytes);
      break;
    case RecordKind::kHardState:
      state.hard_state = hard_state_of(record);
      state.hard_state_at = at;
      break;
    case RecordKind::kLogStart:
      group.begin_at(trim_point_of(record));
      group.cut(Index{}, at.epoch);
      [[fallthrough]];
    case RecordKind::kTrim:
      group.begin_at(trim_point_of(record));
      state.trim_at = at;
      state.producers = std::exchange(group.pieces, {});
      std::erase_if(state.producers,
                    [&](const SnapshotPiece& piece) { return piece.location.seq != at.seq; });
      break;
    case RecordKind::kProducers:
      group.pieces.push_back({at, std::move(bytes)});
      break;
    case RecordKind::kPeer:
    case RecordKind::kStub:
    case RecordKind::kDeleted:
      SLUICE_CHECK(false);  // of no group
      break;
  }
}

/// The records of the chunk that is looked at.
struct Replay::ChunkSums {
  ChunkSeq seq;
  std::uint64_t records_bytes = 0, moved_bytes = 0;

  void add(const Fact& fact) {
    records_bytes += fact.size_bytes + kDescriptorBytes;
    if (fact.kind == RecordKind::kMoved) moved_bytes += fact.size_bytes + kDescriptorBytes;
  }
  void count_in(SegmentInfo& segment) {
    if (records_bytes == 0) return;
    segment.count_chunk(round_up_to_block(kChunkHeaderBytes + records_bytes), records_bytes,
                        moved_bytes);
    records_bytes = moved_bytes = 0;
  }
};

/// Applies the live records of one segment, which takes their memory with it.
void Replay::replay(const Verdict::Live& live, Segment segment,
                    std::map<GroupId, Building>& building, SegmentInfo& info) {
  auto stamp = segment.stamps.begin();
  ChunkSums chunk;
  info.padding_bytes += segment.padding_bytes;
  info.live_batches += segment.spanned_batches;
  info.live_bytes += segment.spanned_bytes + segment.spanned_batches * kDescriptorBytes;
  const DigestSpan* next_span = segment.spans.data();
  for (std::size_t i = 0; i < segment.facts.size(); ++i) {
    const Fact& fact = segment.facts[i];
    while (stamp != segment.stamps.end() && std::next(stamp) != segment.stamps.end() &&
           std::next(stamp)->fact <= i) {
      ++stamp;
    }
    std::vector<std::byte> bytes;
    if (has_bytes(fact)) {
      bytes = std::move(segment.bytes.front());
      segment.bytes.pop_front();
    }
    const DigestSpan* const span = fact.spans ? next_span++ : nullptr;
    const Location at{segment.chunks[fact.chunk], live.epoch, fact.offset, fact.size_bytes};
    if (at.seq < live.first || at.seq > live.last) continue;
    if (fact.kind == RecordKind::kStub) continue;
    if (i >= segment.summarized) {
      if (std::exchange(chunk.seq, at.seq) != at.seq) chunk.count_in(info);
      chunk.add(fact);
    }
    if (fact.kind == RecordKind::kPeer) {
      const auto peer = peer_directory_of({fact.kind, fact.group, at, bytes});
      peers_[peer.node] = {peer.directory, peer.version, at};
    } else if (fact.kind == RecordKind::kDeleted) {
      DeletedPage page = DeletedPage::read(bytes);
      page.at = at;
      put_newest(deleted_, fact.group, page);
    } else if (const auto end = void_records_.find(fact.group);
               end != void_records_.end() && StreamPoint{at.epoch, at.seq} <= end->second) {
      if (fact.spans) void_spans_.push_back({fact.group, entry_of(fact, at)});
    } else {
      const std::uint64_t stamp_ns = stamp != segment.stamps.end() ? stamp->ns : 0;
      Building& group = building.try_emplace(fact.group, fact.group, *this).first->second;
      if (is_batch(fact.kind)) apply_batch(fact, at, stamp_ns, segment.unfolds, span, group);
      if (has_bytes(fact)) apply(fact, at, std::move(bytes), group);
    }
  }
  chunk.count_in(info);
}

namespace {

SegmentInfo& segment_of(Verdict& verdict, Epoch epoch) {
  std::vector<SegmentInfo>& segments = verdict.end.segments;
  const auto segment = std::ranges::lower_bound(segments, epoch, {}, &SegmentInfo::epoch);
  SLUICE_CHECK(segment != segments.end() && segment->epoch == epoch);
  return *segment;
}

void count_in(Verdict& verdict, const Location& at, RecordKind kind, std::uint32_t records = 1) {
  SegmentInfo& segment = segment_of(verdict, at.epoch);
  (kind == RecordKind::kBatch ? segment.live_batches : segment.live_others) += records;
  segment.live_bytes += at.size_bytes + records * kDescriptorBytes;
}

void count_in(Verdict& verdict, const GroupState& group) {
  for (std::size_t i = 0; i < group.index.batch_count(); ++i) {
    const GroupIndex::Entry& entry = group.index.batch(i);
    if (!entry.spans) count_in(verdict, entry.location, RecordKind::kBatch, entry.batches());
  }
  if (group.hard_state_at) count_in(verdict, *group.hard_state_at, RecordKind::kHardState);
  if (group.trim_at) count_in(verdict, *group.trim_at, RecordKind::kTrim);
  for (const SnapshotPiece& piece : group.producers) {
    count_in(verdict, piece.location, RecordKind::kProducers);
  }
}

/// A span that was unfolded is dead too: those of its runs that live are counted by themselves.
void note_dead(StreamEnd& end, GroupId group, std::span<const GroupIndex::Entry> spans,
               const GroupIndex& log) {
  // From the newest on: of two equal spans, only one is in the log.
  std::set<Index> alive;
  for (const GroupIndex::Entry& span : std::views::reverse(spans)) {
    const GroupIndex::Entry* const entry = log.find(span.first_index);
    const bool is_alive =
        entry != nullptr && entry->spans && entry->moved == span.moved &&
        entry->first_index == span.first_index && entry->header_checksum == span.header_checksum &&
        entry->location.epoch == span.location.epoch && alive.insert(span.first_index).second;
    if (!is_alive) end.dead_spans.push_back({group, span});
  }
}

}  // namespace

std::expected<std::map<GroupId, GroupState>, std::vector<Damage>> Replay::finish(Verdict& verdict) {
  std::map<GroupId, Building> building;
  for (const Verdict::Live& live : verdict.live) {
    Segment records = std::exchange(segments_[live.epoch], {});
    if (live.first > live.last) continue;
    replay(live, std::move(records), building, segment_of(verdict, live.epoch));
  }
  segments_.clear();
  verdict.end.dead_spans.insert(verdict.end.dead_spans.end(), void_spans_.begin(),
                                void_spans_.end());

  std::map<GroupId, GroupState> groups;
  std::vector<Damage> damage;
  for (auto& [id, group] : building) {
    // Any part of its records may be gone.
    if (is_among(deleted_, id)) {
      note_dead(verdict.end, id, group.spans, GroupIndex());
      continue;
    }
    const bool whole = group.finish();
    if (!whole && tolerates_breaks_) {
      group.state.index = GroupIndex(group.trim);
      group.state.batches.clear();
      group.state.others.clear();
      group.state.broken = true;
    } else if (!whole) {
      damage.push_back({"group " + std::to_string(id.value()) +
                        ": its batches do not form one chain from index " +
                        std::to_string(group.trim.prev_index.next().value()) + " on"});
      continue;
    }
    count_in(verdict, group.state);
    note_dead(verdict.end, id, group.spans, group.state.index);
    for (const auto& [by, oldest] : group.cuts) {
      segment_of(verdict, by).note_cut(oldest);
      Epoch& first = group.state.oldest_cut;
      first = first == Epoch{} ? oldest : std::min(first, oldest);
    }
    groups.emplace(id, std::move(group.state));
  }
  if (!damage.empty()) return std::unexpected(std::move(damage));
  for (const auto& [node, peer] : peers_) count_in(verdict, peer.at, RecordKind::kPeer);
  for (const auto& [first, page] : deleted_) count_in(verdict, page.at, RecordKind::kDeleted);
  return groups;
}

}  // namespace sluice::segments
