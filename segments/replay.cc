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
  };
  struct Moved {
    Held held;
    std::uint64_t previous_checksum = 0;
  };

  GroupState state;
  TrimPoint trim;                     // newest; zeros if there is none
  std::vector<SnapshotPiece> pieces;  // since the newest trim
  /// In the order of the log. Where a batch moved away, and its old place is gone, there is a gap.
  BlockQueue<Held> log;
  /// What the batches that do not continue the one before them in `log` link to.
  std::map<Index, std::uint64_t> links;
  std::vector<Moved> moved;     // batches that are not in `log`, as they came
  Index moved_last;             // the highest index among them
  std::map<Epoch, Epoch> cuts;  // by segment: the oldest one with batches that something in it cut

  void add(const Held& held, std::uint64_t previous_checksum);
  void add_moved(const Held& held, std::uint64_t previous_checksum);
  void cut(Index from, Epoch by);
  void begin_at(const TrimPoint& point);
  [[nodiscard]] bool finish();

 private:
  void note_cut(Epoch by, const GroupIndex::Entry& batch) {
    // The place from which it moved may be there yet.
    const Epoch from = batch.moved ? Epoch(1) : batch.location.epoch;
    if (from >= by) return;
    Epoch& oldest = cuts.try_emplace(by, from).first->second;
    oldest = std::min(oldest, from);
  }
  [[nodiscard]] bool append(const Held& held, std::uint64_t previous_checksum);
};

void Replay::Building::add(const Held& held, std::uint64_t previous_checksum) {
  const GroupIndex::Entry& entry = held.entry;
  cut(entry.first_index, entry.location.epoch);
  const bool continues = !log.empty() &&
                         log.back().entry.last_index().next() == entry.first_index &&
                         log.back().entry.header_checksum == previous_checksum;
  if (!continues) links[entry.first_index] = previous_checksum;
  log.push_back(held);
}

void Replay::Building::add_moved(const Held& held, std::uint64_t previous_checksum) {
  const Index first = held.entry.first_index;
  std::size_t begin = 0, end = log.size();
  while (begin < end) {
    const std::size_t middle = begin + (end - begin) / 2;
    if (log[middle].entry.first_index < first) {
      begin = middle + 1;
    } else {
      end = middle;
    }
  }
  const bool here = begin < log.size() && log[begin].entry.first_index == first &&
                    log[begin].entry.header_checksum == held.entry.header_checksum;
  if (here) {
    log[begin].entry.location = held.entry.location;
    log[begin].entry.moved = true;
    return;
  }
  moved.push_back({held, previous_checksum});
  moved_last = std::max(moved_last, held.entry.last_index());
}

/// The entries from `from` on are replaced by something in segment `by`.
void Replay::Building::cut(Index from, Epoch by) {
  while (!log.empty() && log.back().entry.last_index() >= from) {
    note_cut(by, log.back().entry);
    links.erase(log.back().entry.first_index);
    log.pop_back();
  }
  state.others.erase(state.others.lower_bound(from), state.others.end());
  if (moved_last < from) return;
  moved_last = Index{};
  std::erase_if(moved, [&](const Moved& each) {
    if (each.held.entry.last_index() < from) {
      moved_last = std::max(moved_last, each.held.entry.last_index());
      return false;
    }
    note_cut(by, each.held.entry);
    return true;
  });
}

/// What lies before `point` never counts again.
void Replay::Building::begin_at(const TrimPoint& point) {
  trim = point;
  std::optional<std::uint64_t> gone;
  while (!log.empty() && log.front().entry.last_index() <= point.prev_index) {
    gone = log.front().entry.header_checksum;
    log.pop_front();
  }
  if (!gone) return;
  links.erase(links.begin(),
              log.empty() ? links.end() : links.lower_bound(log.front().entry.first_index));
  if (!log.empty()) links.try_emplace(log.front().entry.first_index, *gone);
}

bool Replay::Building::append(const Held& held, std::uint64_t previous_checksum) {
  GroupIndex& index = state.index;
  const GroupIndex::Entry& entry = held.entry;
  const bool continues = entry.first_index == index.last_index().next() &&
                         previous_checksum == index.last_checksum() &&
                         entry.term >= index.last_term();
  if (!continues) return false;
  index.append(entry, held.facts.stamp_s * std::uint64_t{1'000'000'000});
  state.batches.push_back(held.facts);
  return true;
}

/// Brings the log together. False if there is no chain from its beginning.
bool Replay::Building::finish() {
  begin_at(trim);
  state.index = GroupIndex(trim);
  state.others.erase(state.others.begin(), state.others.lower_bound(trim.prev_index.next()));
  std::erase_if(moved,
                [&](const Moved& each) { return each.held.entry.last_index() <= trim.prev_index; });
  std::ranges::stable_sort(moved, {},
                           [](const Moved& each) { return each.held.entry.first_index; });
  std::uint64_t last_checksum = 0;  // of the last one that came from `log`
  for (auto at = moved.begin(); !log.empty() || at != moved.end();) {
    const bool from_moved = at != moved.end() && (log.empty() || at->held.entry.first_index <
                                                                     log.front().entry.first_index);
    if (from_moved) {
      // Of one that moved twice the last place counts.
      const auto next = std::next(at);
      const bool again = next != moved.end() &&
                         next->held.entry.first_index == at->held.entry.first_index &&
                         next->held.entry.header_checksum == at->held.entry.header_checksum;
      if (!again && !append(at->held, at->previous_checksum)) return false;
      at = next;
      continue;
    }
    const Held held = log.front();
    log.pop_front();
    const auto link = links.find(held.entry.first_index);
    if (!append(held, link == links.end() ? last_checksum : link->second)) return false;
    last_checksum = held.entry.header_checksum;
  }
  return true;
}

void Replay::Segment::note_stamp(std::uint64_t ns) {
  constexpr std::uint64_t kSecond = 1'000'000'000;
  const std::uint64_t before = stamps.empty() ? 0 : stamps.back().ns;
  const bool same = !stamps.empty() && (ns > before ? ns - before : before - ns) < kSecond;
  if (!same) stamps.push_back({facts.size(), ns});
}

void Replay::add(const Record& record) {
  const Epoch before = std::exchange(adding_, record.location.epoch);
  // The segment before may have room for twice its records.
  if (before != adding_ && before != Epoch{}) {
    segments_[before].facts.shrink_to_fit();
    segments_[before].stamps.shrink_to_fit();
  }
  Segment& segment = segments_[adding_];
  if (segment.chunks.empty() || segment.chunks.back() != record.location.seq) {
    segment.chunks.push_back(record.location.seq);
  }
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
    segment.note_stamp(batch.header().timestamp_ns());
  }
  if (has_bytes(fact)) segment.bytes.emplace_back(record.bytes.begin(), record.bytes.end());
  segment.facts.push_back(fact);
}

void Replay::apply(const Fact& fact, const Location& at, std::uint64_t stamp_ns,
                   std::vector<std::byte> bytes, Building& group) {
  GroupState& state = group.state;
  const Record record{fact.kind, fact.group, at, bytes};
  switch (fact.kind) {
    case RecordKind::kBatch:
    case RecordKind::kMoved: {
      const Building::Held held{
          {fact.first_index, fact.header_checksum, fact.term, at, fact.entry_count, fact.batch_kind,
           /*moved=*/fact.kind == RecordKind::kMoved},
          {fact.producer, fact.first_sequence, fact.batch_kind, fact.epoch,
           static_cast<std::uint32_t>(stamp_ns / 1'000'000'000)}};
      if (fact.kind == RecordKind::kBatch) {
        group.add(held, fact.previous_checksum);
      } else {
        group.add_moved(held, fact.previous_checksum);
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
    if (std::exchange(chunk.seq, at.seq) != at.seq) chunk.count_in(info);
    chunk.add(fact);
    if (fact.kind == RecordKind::kPeer) {
      const auto peer = peer_directory_of({fact.kind, fact.group, at, bytes});
      peers_[peer.node] = {peer.directory, peer.version, at};
    } else if (fact.kind == RecordKind::kDeleted) {
      DeletedPage& page = deleted_[fact.group];
      std::memcpy(page.bits.data(), bytes.data(), DeletedPage::kBytes);
      page.at = at;
    } else {
      const std::uint64_t stamp_ns = stamp != segment.stamps.end() ? stamp->ns : 0;
      apply(fact, at, stamp_ns, std::move(bytes), building[fact.group]);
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

void count_in(Verdict& verdict, const Location& at, RecordKind kind) {
  SegmentInfo& segment = segment_of(verdict, at.epoch);
  ++(kind == RecordKind::kBatch ? segment.live_batches : segment.live_others);
  segment.live_bytes += at.size_bytes + kDescriptorBytes;
}

void count_in(Verdict& verdict, const GroupState& group) {
  for (std::size_t i = 0; i < group.index.batch_count(); ++i) {
    count_in(verdict, group.index.batch(i).location, RecordKind::kBatch);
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
    if (!group.finish()) {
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
