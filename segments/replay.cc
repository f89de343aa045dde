#include "segments/replay.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "wire/batch.h"
#include "wire/check.h"

namespace sluice::segments {

/// A group on its way.
struct Replay::Building {
  struct Held {
    GroupIndex::Entry entry;
    BatchFacts facts;
    std::uint64_t previous_checksum = 0;
    std::uint32_t largest_bytes = 0;
  };
  using Places = std::map<Index, Held>;  // by the first index; they do not overlap

  explicit Building(const Unfold& unfold_run) : unfold(unfold_run) {}

  const Unfold& unfold;
  GroupState state;
  TrimPoint trim;                     // newest; zeros if there is none
  std::vector<SnapshotPiece> pieces;  // since the newest trim
  /// In the order of the log. Where a batch moved away, and its old place is gone, there is a gap.
  BlockQueue<Held, 16> log;
  std::vector<Held> moved;      // as they came
  Index moved_last;             // the highest index among them
  std::map<Epoch, Epoch> cuts;  // by segment: the oldest one with batches that something in it cut

  void add(const Held& held);
  void add_moved(const Held& held);
  void cut(Index from, Epoch by);
  void begin_at(const TrimPoint& point);
  [[nodiscard]] std::vector<Held> batches_of(const Held& run) const;
  [[nodiscard]] bool finish();

 private:
  void note_cut(Epoch by, const GroupIndex::Entry& batch) {
    // The place from which it moved may be there yet.
    const Epoch from = batch.moved ? Epoch(1) : batch.location.epoch;
    if (from >= by) return;
    Epoch& oldest = cuts.try_emplace(by, from).first->second;
    oldest = std::min(oldest, from);
  }
  [[nodiscard]] std::vector<Held> part_below(const Held& held, Index from) const;
  template <class Take>
  [[nodiscard]] bool take_unmoved(const Held& held, const Places& newer, Take&& take) const;
  [[nodiscard]] bool append(const Held& held);
};

/// None if the run cannot be read.
std::vector<Replay::Building::Held> Replay::Building::batches_of(const Held& run) const {
  std::vector<Held> all;
  const auto batches = unfold(run.entry);
  std::uint64_t previous_checksum = run.previous_checksum;
  for (std::size_t i = 0; batches && i < batches->entries.size(); ++i) {
    const GroupIndex::Entry& entry = batches->entries[i];
    all.push_back({entry, batches->facts[i],
                   std::exchange(previous_checksum, entry.header_checksum),
                   entry.location.size_bytes});
    all.back().facts.stamp_s = run.facts.stamp_s;
  }
  return all;
}

/// What a cut at `from` leaves of it. Precondition: it ends at `from` or behind it.
std::vector<Replay::Building::Held> Replay::Building::part_below(const Held& held,
                                                                 Index from) const {
  if (held.entry.folded == 0 || held.entry.first_index >= from) return {};
  std::vector<Held> batches = batches_of(held);
  std::erase_if(batches, [&](const Held& batch) { return batch.entry.last_index() >= from; });
  return batches;
}

void Replay::Building::add(const Held& held) {
  cut(held.entry.first_index, held.entry.location.epoch);
  log.push_back(held);
}

void Replay::Building::add_moved(const Held& held) {
  moved.push_back(held);
  moved_last = std::max(moved_last, held.entry.last_index());
}

/// The entries from `from` on are replaced by something in segment `by`.
void Replay::Building::cut(Index from, Epoch by) {
  while (!log.empty() && log.back().entry.last_index() >= from) {
    const Held held = log.back();
    note_cut(by, held.entry);
    log.pop_back();
    for (const Held& batch : part_below(held, from)) log.push_back(batch);
  }
  state.others.erase(state.others.lower_bound(from), state.others.end());
  if (moved_last < from) return;
  moved_last = Index{};
  for (const Held& held : std::exchange(moved, {})) {
    if (held.entry.last_index() < from) {
      add_moved(held);
      continue;
    }
    note_cut(by, held.entry);
    for (const Held& batch : part_below(held, from)) add_moved(batch);
  }
}

/// What lies before `point` never counts again.
void Replay::Building::begin_at(const TrimPoint& point) {
  trim = point;
  while (!log.empty() && log.front().entry.last_index() <= point.prev_index) log.pop_front();
}

/// Calls take() for the parts of `held` that are neither trimmed nor at one of the `newer` places.
/// False: take() said so, or a newer place has another batch.
template <class Take>
bool Replay::Building::take_unmoved(const Held& held, const Places& newer, Take&& take) const {
  const Index first = held.entry.first_index, last = held.entry.last_index();
  if (last <= trim.prev_index) return true;
  Index covered = std::max(first.prev(), trim.prev_index);  // up to here, without a gap
  auto at = newer.upper_bound(covered.next());
  if (at != newer.begin() && std::prev(at)->second.entry.last_index() > covered) --at;
  const bool untouched = covered < first && (at == newer.end() || at->first > last);
  if (untouched) return take(held);
  for (; at != newer.end() && at->first <= covered.next() && covered < last; ++at) {
    covered = at->second.entry.last_index();
    if (covered == last && at->second.entry.header_checksum != held.entry.header_checksum) {
      return false;
    }
  }
  if (covered >= last) return true;
  return held.entry.folded != 0 && std::ranges::all_of(batches_of(held), [&](const Held& batch) {
           return take_unmoved(batch, newer, take);
         });
}

bool Replay::Building::append(const Held& held) {
  GroupIndex& index = state.index;
  const GroupIndex::Entry& entry = held.entry;
  const bool continues = entry.first_index == index.last_index().next() &&
                         held.previous_checksum == index.last_checksum() &&
                         entry.term >= index.last_term();
  if (!continues) return false;
  index.append(entry, held.facts.stamp_s * std::uint64_t{1'000'000'000});
  state.batches.push_back(held.facts);
  state.largest_bytes = std::max(state.largest_bytes, held.largest_bytes);
  return true;
}

/// Brings the log together. False if there is no chain from its beginning.
bool Replay::Building::finish() {
  state.index = GroupIndex(trim);
  state.others.erase(state.others.begin(), state.others.lower_bound(trim.prev_index.next()));
  // Of a batch that moved, the last place counts.
  Places places;
  const auto place = [&](const Held& held) {
    return places.emplace(held.entry.first_index, held).second;
  };
  for (; !moved.empty(); moved.pop_back()) {
    if (!take_unmoved(moved.back(), places, place)) return false;
  }
  auto next = places.begin();
  const auto append_moved_below = [&](Index index) {
    for (; next != places.end() && next->first < index; ++next) {
      if (!append(next->second)) return false;
    }
    return true;
  };
  const auto append_in_order = [&](const Held& held) {
    return append_moved_below(held.entry.first_index) && append(held);
  };
  for (; !log.empty(); log.pop_front()) {
    if (!take_unmoved(log.front(), places, append_in_order)) return false;
  }
  return append_moved_below(Index(~std::uint64_t{0}));
}

void Replay::Segment::note_stamp(std::uint64_t ns) {
  constexpr std::uint64_t kSecond = 1'000'000'000;
  const std::uint64_t before = stamps.empty() ? 0 : stamps.back().ns;
  const bool same = !stamps.empty() && (ns > before ? ns - before : before - ns) < kSecond;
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

void Replay::add(const Summary& summary) {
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

void Replay::apply(const Fact& fact, const Location& at, std::uint64_t stamp_ns, bool unfolds,
                   std::vector<std::byte> bytes, Building& group) {
  GroupState& state = group.state;
  const Record record{fact.kind, fact.group, at, bytes};
  switch (fact.kind) {
    case RecordKind::kBatch:
    case RecordKind::kMoved: {
      const bool moved = fact.kind == RecordKind::kMoved;
      Building::Held held{{fact.first_index, fact.header_checksum, fact.term, at, fact.entry_count,
                           fact.batch_kind, moved, fact.folded},
                          {fact.producer, fact.first_sequence, fact.batch_kind, fact.has_producers,
                           fact.epoch, static_cast<std::uint32_t>(stamp_ns / 1'000'000'000)},
                          fact.previous_checksum,
                          fact.largest_bytes};
      if (fact.folded != 0) held.entry.location.seq = ChunkSeq{};
      const auto add = [&](const Building::Held& one) {
        moved ? group.add_moved(one) : group.add(one);
      };
      if (fact.folded != 0 && unfolds) {
        std::ranges::for_each(group.batches_of(held), add);
      } else {
        add(held);
      }
      if (has_bytes(fact)) state.others[fact.first_index] = std::move(bytes);
      break;
    }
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
      DeletedPage& page = deleted_[fact.group];
      std::memcpy(page.bits.data(), bytes.data(), DeletedPage::kBytes);
      page.at = at;
    } else {
      const std::uint64_t stamp_ns = stamp != segment.stamps.end() ? stamp->ns : 0;
      apply(fact, at, stamp_ns, segment.unfolds, std::move(bytes),
            building.try_emplace(fact.group, unfold_).first->second);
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
    count_in(verdict, entry.location, RecordKind::kBatch, entry.batches());
  }
  if (group.hard_state_at) count_in(verdict, *group.hard_state_at, RecordKind::kHardState);
  if (group.trim_at) count_in(verdict, *group.trim_at, RecordKind::kTrim);
  for (const SnapshotPiece& piece : group.producers) {
    count_in(verdict, piece.location, RecordKind::kProducers);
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

  std::map<GroupId, GroupState> groups;
  std::vector<Damage> damage;
  for (auto& [id, group] : building) {
    // Any part of its records may be gone.
    const auto page = deleted_.find(DeletedPage::first_of(id));
    if (page != deleted_.end() && page->second.has(id)) continue;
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
