// ProducerTable: snapshots. Little-endian as everything on disk (the project runs on such machines
// only; wire/batch.cc asserts it).
#include <algorithm>
#include <cstring>
#include <iterator>
#include <limits>

#include "engine/group/producer_table.h"
#include "wire/check.h"
#include "wire/gaps.h"
#include "wire/log_start.h"

namespace sluice::group {
namespace {

/// Version 2 has a ProducersHead, then members with their ranges, idempotent ones first and fences
/// last, each kind by age. Runs of records stand before them. Version 102 has a time of 8 bytes in
/// the head, and after each member.
constexpr std::size_t kHeadBytes = 32;
/// Version 1 is nothing but these: those of one producer side by side, oldest first, and producers
/// by age.
struct EncodedRun {
  std::uint64_t producer, first, first_index, term, count;
};
static_assert(sizeof(EncodedRun) == 40);
static_assert(snapshot_producers_max(kHeadBytes + sizeof(ProducerRow) + sizeof(ProducerRange)) ==
              1);

/// What a snapshot speaks of is committed.
constexpr Index kAllCommitted{std::numeric_limits<std::uint64_t>::max()};
constexpr std::uint16_t kFence = 1, kWhole = 2, kLost = 4;
/// The snapshot lacks a producer without epochs. Each of its rows says so.
constexpr std::uint16_t kBesideDropped = 8;
/// It carries that flag in a snapshot that has no other row.
constexpr ProducerEnd kNobody{
    .id = ProducerId(0x534C'4452'4F50'0001), .begun_at = Index(1), .goes_on = true};

/// Of entries that follow each other: false if the last index or sequence is too large for 64 bits.
constexpr bool fits(std::uint64_t first, std::uint64_t first_index, std::uint64_t count) {
  constexpr std::uint64_t kMax = std::numeric_limits<std::uint64_t>::max();
  return count <= kMax - first && count <= kMax - first_index;
}

template <class T>
void put(std::vector<std::byte>& out, const T& value) {
  out.resize(out.size() + sizeof value);
  std::memcpy(out.data() + out.size() - sizeof value, &value, sizeof value);
}

template <class T>
bool take_value(std::span<const std::byte>& from, T& value) {
  if (from.size() < sizeof value) return false;
  std::memcpy(&value, from.data(), sizeof value);
  from = from.subspan(sizeof value);
  return true;
}

}  // namespace

/// What a snapshot of the entries below `first` has: of each producer its newest life, with so many
/// of its newest ranges that all of them fit, and the ends of others. To be remembered at all comes
/// before to be remembered in detail. Idempotent producers take no place from others.
ProducerTable::Selection ProducerTable::select_below(Index first, std::size_t life_bytes,
                                                     std::size_t range_bytes,
                                                     std::size_t bytes_max) const {
  Selection selection{.forgotten_ns = forgotten_ns_, .has_dropped = ends_.has_dropped()};
  std::vector<Kept>& all = selection.members;
  all.reserve(members_.size());
  std::size_t idempotent_count = 0;
  for (const Ages* ages : {&idempotent_, &others_, &fences_}) {
    if (ages == &others_) idempotent_count = all.size();
    for (const Name& name : *ages) {
      const Member& member = members_.at(name);
      const auto& lives = member.lives;
      const auto life = std::find_if(lives.rbegin(), lives.rend(),
                                     [&](const Life& l) { return l.begun_at < first; });
      if (life == lives.rend()) continue;
      std::size_t end = life->ranges.size();
      while (end > 0 && life->ranges[end - 1].first_index >= first) --end;
      // Others may wait to be forgotten.
      const std::size_t begin = end - std::min(end, kRangesRemembered);
      all.push_back({.id = name.id,
                     .life = &*life,
                     .ranges_begin = begin,
                     .ranges_end = end,
                     .stamp_ns = member.stamp_ns,
                     .with_epochs = name.with_epochs});
    }
  }
  if (has_seen_claim_) {
    // The first ones may be left out, and the claim says who owns the log.
    std::ranges::stable_partition(all, [](const Kept& kept) { return kept.id != kCopyClaim; });
  }
  const std::size_t places = bytes_max / (life_bytes + range_bytes);
  const std::size_t ends_max =
      std::min(kEndsRemembered, places - std::min(places, all.size() - idempotent_count));
  selection.ends = ends_.all_below(first);
  if (selection.ends.size() > ends_max) {
    selection.has_dropped = true;
    selection.ends.erase(selection.ends.begin(),
                         selection.ends.end() - static_cast<std::ptrdiff_t>(ends_max));
  }
  const std::size_t members_max = places - selection.ends.size();
  if (all.size() > members_max) {
    for (const Kept& left_out : std::span(all).first(all.size() - members_max)) {
      selection.has_dropped |= !left_out.with_epochs;
      if (!left_out.with_epochs) continue;
      selection.forgotten_ns = std::max(selection.forgotten_ns, left_out.stamp_ns);
    }
    all.erase(all.begin(), all.end() - static_cast<std::ptrdiff_t>(members_max));
  }
  if (all.empty() && selection.ends.empty() && selection.has_dropped) selection.ends = {kNobody};
  if (all.empty()) return selection;
  bytes_max -= selection.ends.size() * (life_bytes + range_bytes);
  std::size_t ranges = 0;
  for (const Kept& kept : all) ranges += kept.ranges_end - kept.ranges_begin;
  if (all.size() * life_bytes + ranges * range_bytes > bytes_max) {
    const std::size_t share = (bytes_max / all.size() - life_bytes) / range_bytes;
    for (Kept& kept : all) {
      kept.ranges_begin =
          std::max(kept.ranges_begin, kept.ranges_end - std::min(kept.ranges_end, share));
    }
  }
  return selection;
}

bool ProducerTable::Selection::ends_with_writer(Index end) const {
  return std::ranges::any_of(members, [&](const Kept& kept) {
    if (kept.id != kWriterProducer || !kept.with_epochs || kept.ranges_begin == kept.ranges_end)
      return false;
    const Range& last = kept.life->ranges[kept.ranges_end - 1];
    return last.first_index < end && end <= last.last_index().next();
  });
}

std::vector<std::byte> ProducerTable::encode_below(Index first, const DataEnd& data_end,
                                                   std::size_t bytes_max, bool with_times) const {
  return std::move(encode_parts_below(first, data_end, bytes_max, bytes_max, with_times).front());
}

std::vector<std::vector<std::byte>> ProducerTable::encode_parts_below(Index first,
                                                                      const DataEnd& data_end,
                                                                      std::size_t part_bytes_max,
                                                                      std::size_t bytes_max,
                                                                      bool with_times) const {
  SLUICE_CHECK(part_bytes_max >= kSnapshotBytesLeast && bytes_max >= part_bytes_max);
  const std::size_t time_bytes = with_times ? sizeof(std::uint64_t) : 0;
  const std::size_t life_bytes = sizeof(ProducerRow) + time_bytes;
  const std::size_t run_bytes = life_bytes + sizeof(ProducerRange);
  // A start has one run at most. A checkpoint, whose data ends at 0, has all.
  auto runs = runs_.between(data_end.last_index, first);
  if (data_end.last_index != Index{}) runs = runs.last(std::min<std::size_t>(runs.size(), 1));
  runs = runs.last(std::min(runs.size(), bytes_max / 2 / run_bytes));
  const Index plain_to =
      data_end.last_index <= plain_to_ ? std::min(plain_to_, first.prev()) : Index{};
  const std::size_t run_count = runs.size() + (plain_to != Index{} ? 1 : 0);
  const Selection selection =
      select_below(first, life_bytes, sizeof(ProducerRange),
                   bytes_max - kHeadBytes - time_bytes - run_count * run_bytes);
  std::vector<std::vector<std::byte>> parts;
  const auto begin_part = [&] {
    put_producers_head(parts.emplace_back(),
                       {data_end.last_index, data_end.term,
                        with_times ? std::optional(selection.forgotten_ns) : std::nullopt});
  };
  begin_part();
  const auto put_life = [&](ProducerId id, const Life& life, std::size_t begin, std::size_t end,
                            std::uint64_t stamp_ns) {
    const std::size_t bytes = life_bytes + (end - begin) * sizeof(ProducerRange);
    if (parts.back().size() + bytes > part_bytes_max) begin_part();
    const Index forgotten_to = begin == 0 ? life.forgotten_to : life.ranges[begin - 1].last_index();
    const int flags = (life.fence ? kFence : 0) | (life.whole ? kWhole : 0) |
                      (life.lost ? kLost : 0) | (selection.has_dropped ? kBesideDropped : 0);
    std::vector<std::byte>& out = parts.back();
    put(out, ProducerRow{.id = id.value(),
                         .begun_at = life.begun_at.value(),
                         .start = life.start.value(),
                         .forgotten_to = forgotten_to.value(),
                         .range_count = static_cast<std::uint32_t>(end - begin),
                         .epoch = life.epoch.value(),
                         .flags = static_cast<std::uint16_t>(flags)});
    if (with_times) put(out, stamp_ns);
    for (std::size_t i = begin; i < end; ++i) {
      const Range& range = life.ranges[i];
      put(out, ProducerRange{range.first.value(), range.first_index.value(), range.term.value(),
                             std::min(range.count, first - range.first_index)});
    }
  };
  if (runs.size() == 1 && selection.ends_with_writer(std::min(runs.front().end(), first)) &&
      data_end.last_index != Index{}) {
    runs = {};  // the writer's own row tells the same
  }
  ProducerId run_id = kFirstRunProducer;
  const auto put_run = [&](const RecordRuns::Run& run) {
    Life life{.begun_at = run.first_index, .start = run.first};
    life.ranges.push_back({run.first, run.first_index, Term{}, run.count});
    put_life(run_id, life, 0, 1, 0);
    run_id = ProducerId(run_id.value() + 1);
  };
  if (plain_to != Index{}) put_run({kPlainEntries, plain_to, 1});
  std::ranges::for_each(runs, put_run);
  for (const ProducerEnd& end : selection.ends) {
    put_life(end.id, life_of(end), 0, end.ends_below(first) ? 1 : 0, 0);
  }
  for (const Kept& kept : selection.members) {
    put_life(kept.id, *kept.life, kept.ranges_begin, kept.ranges_end, kept.stamp_ns);
  }
  return parts;
}

// --- reading -----------------------------------------------------------------------------------

Result<std::optional<DataEnd>> ProducerTable::restore(std::span<const std::byte> snapshot) {
  if (snapshot.empty()) return std::nullopt;
  is_from_snapshot_ = true;
  auto bytes = snapshot;
  const auto found = take_producers_head(bytes);
  if (!found) return fail(found.error());
  if (!*found) {
    const Result<void> runs = restore_version_1(snapshot);
    if (!runs) return fail(runs.error());
    has_seen_claim_ |= standing(kCopyClaim, false, kAllCommitted).has_value();
    make_room(0, kAllCommitted);
    return std::nullopt;
  }
  const ProducersHead& head = **found;
  const bool with_times = head.forgotten_ns.has_value();
  // Also if the snapshot is empty: producers that began after it may have pushed out all others.
  forgotten_ns_ = std::max(forgotten_ns_, head.forgotten_ns.value_or(kUnknownNs));
  has_unknown_times_ = true;
  while (!bytes.empty()) {
    if (!restore_member(bytes, with_times)) return fail(Errc::kBadContent);
  }
  has_seen_claim_ |= standing(kCopyClaim, false, kAllCommitted).has_value();
  make_room(0, kAllCommitted);
  make_room_for_idempotent(0, 0, kAllCommitted);
  return DataEnd{head.data_index, head.data_term};
}

bool ProducerTable::restore_member(std::span<const std::byte>& bytes, bool with_times) {
  ProducerRow encoded;
  if (!take_value(bytes, encoded) || encoded.id == 0 || encoded.begun_at == 0) return false;
  std::uint64_t stamp_ns = kUnknownNs;
  if (with_times && !take_value(bytes, stamp_ns)) return false;
  const Name name{ProducerId(encoded.id), encoded.epoch != 0};
  const bool is_run = !name.with_epochs && is_run_producer(name.id);
  if (members_.contains(name) || (!name.with_epochs && ends_.find(name.id))) return false;
  Life life{.epoch = ProducerEpoch(encoded.epoch),
            .fence = (encoded.flags & kFence) != 0,
            .whole = (encoded.flags & kWhole) != 0,
            .lost = (encoded.flags & kLost) != 0,
            .begun_at = Index(encoded.begun_at),
            .start = Sequence(encoded.start),
            .forgotten_to = Index(encoded.forgotten_to)};
  for (std::uint32_t i = 0; i < encoded.range_count; ++i) {
    ProducerRange range;
    if (!take_value(bytes, range) || range.count == 0 || range.first_index == 0 ||
        !fits(range.first, range.first_index, range.count)) {
      return false;
    }
    const bool follows =
        life.ranges.empty() || (life.next() == Sequence(range.first) &&
                                life.ranges.back().last_index() < Index(range.first_index));
    if (!follows) return false;
    life.ranges.push_back(
        {Sequence(range.first), Index(range.first_index), Term(range.term), range.count});
    if (is_run && Sequence(range.first) == kPlainEntries) {
      plain_to_ = std::max(plain_to_, Index(range.first_index));
    } else if (has_positions(encoded)) {
      runs_.add({Sequence(range.first), Index(range.first_index), range.count});
    }
  }
  if ((encoded.flags & kBesideDropped) != 0) ends_.note_dropped();
  if (is_run) return true;
  Member& member = members_[name];
  member.lives.push_back(std::move(life));
  member.stamp_ns = stamp_ns;
  member.age = others_.insert(others_.end(), name);
  list_anew(member);
  if (member.idempotent && stamp_ns != kUnknownNs) note_time(stamp_ns);  // the oldest come first
  return true;
}

Result<void> ProducerTable::restore_version_1(std::span<const std::byte> snapshot) {
  if (snapshot.size() % sizeof(EncodedRun) != 0) return fail(Errc::kBadSize);
  std::uint64_t producer = 0;
  Index last_index;
  while (!snapshot.empty()) {
    EncodedRun run;
    (void)take_value(snapshot, run);
    const bool sound =
        run.producer != 0 && run.count != 0 && run.first_index != 0 &&
        run.count <= std::numeric_limits<std::uint32_t>::max() &&
        fits(run.first, run.first_index, run.count) &&
        (run.producer == producer ? Index(run.first_index) > last_index
                                  : !members_.contains({ProducerId(run.producer), false}) &&
                                        ends_.find(ProducerId(run.producer)) == nullptr);
    if (!sound) return fail(Errc::kBadContent);
    producer = run.producer;
    last_index = Index(run.first_index + run.count - 1);
    add({.producer = {ProducerId(run.producer), kNoEpoch},
         .first_sequence = Sequence(run.first),
         .first_index = Index(run.first_index),
         .term = Term(run.term),
         .count = static_cast<std::uint32_t>(run.count)},
        last_index);
  }
  return {};
}

}  // namespace sluice::group
