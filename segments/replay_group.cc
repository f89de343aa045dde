#include "segments/replay_group.h"

#include <iterator>
#include <utility>

#include "segments/batch_search.h"

namespace sluice::segments {
namespace {
constexpr std::uint64_t kSecond = 1'000'000'000;
}  // namespace

std::vector<Replay::Building::Held> Replay::Building::parts_of(const Held& folded) const {
  std::vector<Held> all;
  std::uint64_t previous_checksum = folded.previous_checksum;
  const auto add_part = [&](const GroupIndex::Entry& entry, const BatchFacts& facts,
                            std::uint32_t largest_bytes) {
    all.push_back(
        {entry, facts, std::exchange(previous_checksum, entry.header_checksum), largest_bytes});
  };
  if (folded.entry.spans) {
    const auto runs = replay.unfold_span_(id, folded.entry);
    for (std::size_t i = 0; runs && i < runs->size(); ++i) {
      const GroupIndex::Run& run = (*runs)[i];
      BatchFacts facts = folded.facts;
      facts.has_producers = run.has_producers;
      facts.stamp_s =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(run.stamp_ns / kSecond, 0xFFFF'FFFF));
      add_part(run.entry, facts, run.largest_bytes);
    }
    return all;
  }
  const GroupIndex::Entry& run = folded.entry;
  const auto batches = replay.unfold_(run);
  const auto add_gap = [&](const GroupIndex::Entry& gap) {
    add_part(gap, folded.facts, folded.largest_bytes);
  };
  if (!batches) add_gap(gap_in(run, run.first_index, run.last_index(), run.header_checksum));
  for (std::size_t i = 0; batches && i < batches->entries.size(); ++i) {
    if (batches->entries[i].is_gap()) {
      add_gap(batches->entries[i]);
      continue;
    }
    add_part(batches->entries[i], batches->facts[i], batches->entries[i].location.size_bytes);
    all.back().facts.stamp_s = folded.facts.stamp_s;
  }
  return all;
}

/// Returns what a cut at `from` leaves of it.
std::vector<Replay::Building::Held> Replay::Building::cut_one(const Held& held, Index from,
                                                              Epoch by,
                                                              std::uint64_t previous_checksum) {
  if (held.entry.last_index() < from) return {held};
  // The trimmed runs of a span are not cut, and need not keep segment `by`.
  const bool has_trimmed = held.entry.spans && held.entry.first_index <= trim.prev_index;
  if (held.entry.folded == 0 || (held.entry.first_index >= from && !has_trimmed)) {
    note_cut(by, held.entry);
    return {};
  }
  if (held.entry.is_gap()) {
    note_cut(by, held.entry);
    Held rest = held;
    rest.entry = gap_in(held.entry, held.entry.first_index, from.prev(), previous_checksum);
    return {rest};
  }
  std::vector<Held> left;
  for (const Held& part : parts_of(held)) {
    if (held.entry.spans && !part.entry.moved && part.entry.last_index() <= trim.prev_index)
      continue;
    std::ranges::copy(cut_one(part, from, by, previous_checksum), std::back_inserter(left));
  }
  return left;
}

void Replay::Building::add(const Held& held) {
  cut(held.entry.first_index, held.entry.location.epoch, held.previous_checksum);
  log.push_back(held);
}

void Replay::Building::add_moved(const Held& held) {
  moved.push_back(held);
  moved_last = std::max(moved_last, held.entry.last_index());
}

/// The entries from `from` on are replaced by something in segment `by`.
void Replay::Building::cut(Index from, Epoch by, std::uint64_t previous_checksum) {
  while (!log.empty() && log.back().entry.last_index() >= from) {
    const Held held = log.back();
    log.pop_back();
    for (const Held& part : cut_one(held, from, by, previous_checksum)) log.push_back(part);
  }
  state.others.erase(state.others.lower_bound(from), state.others.end());
  if (moved_last < from) return;
  moved_last = Index{};
  for (const Held& held : std::exchange(moved, {})) {
    for (const Held& part : cut_one(held, from, by, previous_checksum)) add_moved(part);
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
  if (held.entry.is_gap()) return take_rest_of_gap(held, newer, take);
  return held.entry.folded != 0 && std::ranges::all_of(parts_of(held), [&](const Held& part) {
           return take_unmoved(part, newer, take);
         });
}

/// The same for a gap. The trim and the newer places tell the checksums at the ends of its parts.
template <class Take>
bool Replay::Building::take_rest_of_gap(const Held& gap, const Places& newer, Take&& take) const {
  const Index last = gap.entry.last_index();
  const bool is_trimmed = trim.prev_index >= gap.entry.first_index;
  Index next = is_trimmed ? trim.prev_index.next() : gap.entry.first_index;
  Held part = gap;
  if (is_trimmed) part.previous_checksum = trim.prev_checksum;
  const auto take_to = [&](Index end, std::uint64_t checksum) {
    if (end < next) return true;
    part.entry = gap_in(gap.entry, next, end, checksum);
    return take(part);
  };
  auto at = newer.upper_bound(next);
  if (at != newer.begin() && std::prev(at)->second.entry.last_index() >= next) --at;
  for (; at != newer.end() && at->first <= last; ++at) {
    if (!take_to(at->first.prev(), at->second.previous_checksum)) return false;
    next = at->second.entry.last_index().next();
    part.previous_checksum = at->second.entry.header_checksum;
  }
  return take_to(last, gap.entry.header_checksum);
}

bool Replay::Building::append(const Held& held) {
  GroupIndex& index = state.index;
  const GroupIndex::Entry& entry = held.entry;
  const bool continues = entry.first_index == index.last_index().next() &&
                         held.previous_checksum == index.last_checksum() &&
                         entry.term >= index.last_term();
  if (!continues) return false;
  index.append(entry, held.facts.stamp_s * kSecond);
  // When its first entry is too old, a trim ends inside the span. That unfolds the other times.
  if (entry.spans) index.note_time(entry.first_index, held.first_stamp_s * kSecond);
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

}  // namespace sluice::segments
