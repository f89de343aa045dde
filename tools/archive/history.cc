#include "tools/archive/history.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <ranges>
#include <vector>

#include "tools/backup/part_reader.h"
#include "tools/cli/errors.h"
#include "wire/data_count.h"
#include "wire/gaps.h"

namespace sluice::tools::archive {
namespace {

using backup::IndexItem;
using backup::Sums;

/// A batch of the archive.
struct Place {
  IndexItem item;
  RecordCache::Batches record;
  RecordCache::Source source{};
  std::span<const std::byte> rest;  // of the record, from this batch on
  Sums before;                      // without the time

  [[nodiscard]] BatchView batch() const { return BatchView::trusted(rest); }
  [[nodiscard]] Sums after() const {
    Sums sums = before;
    sums.add(batch(), /*time_ns_max=*/0);
    return sums;
  }
  /// Moves to the next batch. Returns false at the end of the record.
  bool advance() {
    if (batch().size_bytes() == rest.size()) return false;
    before = after();
    rest = rest.subspan(batch().size_bytes());
    return true;
  }
};

/// One question.
class Search {
 public:
  Search(backup::IndexReader& index, RecordCache& records, const Publication& archive,
         const HistoryQuestion& question)
      : index_(index),
        records_(records),
        archive_(archive),
        question_(question),
        scope_{archive.manifest.indexes, archive.positions, question.group} {}

  void confirm_end() { find_end(); }

  /// `known` are those of an earlier question.
  History::Bounds find_bounds(const History::Bounds& known) {
    bounds_ = known;
    if (known.end != question_.end) find_end();
    scope_.stretch = static_cast<std::uint32_t>(bounds_.at_end.stretch);
    if (known.first != start().first || known.at_first.stretch != bounds_.at_end.stretch)
      bounds_.at_first = at_index(start().first).before;
    bounds_.first = start().first;
    return bounds_;
  }

  HistoryAnswer answer() {
    HistoryAnswer found{.code = Errc::kOk};
    std::optional<Place> place;
    if (question_.from != Index{}) {
      place = at_index(question_.from);
      const BatchView batch = place->batch();
      found.found_count = count_of(place->before) +
                          (counts_as_data(batch) ? question_.from - batch.first_index() : 0);
    }
    if (question_.from_count) {
      place = at_count(*question_.from_count);
      found.found_index =
          place->batch().first_index() + (*question_.from_count - count_of(place->before));
    }
    if (place && question_.wants_batches) give_batches(*place, found);
    if (question_.since_ns != 0) {
      const Index first = first_not_before(question_.since_ns);
      if (first > start().first) found.older_below = first;
    }
    if (question_.keep) {
      found.start = start_at(std::min(question_.keep->from, first_kept(*question_.keep)));
      if (question_.keep->since_ns && found.start.count < count_of(bounds_.at_end))
        found.oldest_ns =
            std::max<std::uint64_t>(backup::time_of(at_count(found.start.count).batch()), 1);
    }
    return found;
  }

 private:
  [[nodiscard]] const HistoryStart& start() const { return question_.start; }
  [[nodiscard]] Index end() const { return question_.end.prev_index.next(); }
  /// The archive counts from its own beginning, and the node from that of the log.
  [[nodiscard]] std::uint64_t count_of(const Sums& sums) const {
    return start().count + (sums.entries - bounds_.at_first.entries);
  }

  [[noreturn]] void fail() const {
    throw Failure(fmt::format("the archive lacks entries of group {} between index {} and {}",
                              question_.group.value(), start().first.value(), end().value() - 1));
  }

  /// Returns the last early item of the history's stretch.
  [[nodiscard]] std::optional<IndexItem> find(const backup::IndexReader::IsEarly& is_early) {
    const auto item = index_.find_last(
        scope_, [&](const IndexItem& each) { return each.first < end() && is_early(each); });
    return item && item->stretch == scope_.stretch ? item : std::nullopt;
  }

  [[nodiscard]] Place open(const std::optional<IndexItem>& item) {
    if (!item) fail();
    const auto [record, source] = records_.get(archive_, *item);
    return {*item,
            record,
            source,
            record.bytes,
            {item->stretch, item->entries_before, item->bytes_before}};
  }

  [[nodiscard]] Place at_index(Index index) {
    Place place = open(find([index](const IndexItem& item) { return item.first <= index; }));
    while (place.batch().last_index() < index) {
      if (!place.advance()) fail();
    }
    return place;
  }

  [[nodiscard]] Place at_count(std::uint64_t count) {
    const std::uint64_t entries = bounds_.at_first.entries + (count - start().count);
    Place place = open(find([&](const IndexItem& item) { return item.entries_before <= entries; }));
    while (place.after().entries <= entries) {
      if (!place.advance()) fail();
    }
    return place;
  }

  /// After a loss of entries, the archive has several stretches of the log. The right one has the
  /// batch that this node has evicted last, and the checksums link all earlier ones to that.
  void find_end() {
    const auto is_early = [this](const IndexItem& item) { return item.first < end(); };
    for (scope_.stretch = IndexItem::kNoStretch - 1;; --scope_.stretch) {
      std::optional<IndexItem> item = index_.find_last(scope_, is_early);
      while (item && item->stretch != scope_.stretch) {
        scope_.stretch = item->stretch;
        item = index_.find_last(scope_, is_early);
      }
      Place place = open(item);
      while (place.batch().last_index().next() < end() && place.advance()) {
      }
      bounds_.end = backup::end_of(place.batch());
      bounds_.at_end = place.after();
      if (bounds_.end == question_.end) return;
      if (scope_.stretch == 0) fail();
    }
  }

  void give_batches(const Place& place, HistoryAnswer& found) {
    constexpr std::uint64_t kFirstAheadBytes = 2u << 20;
    std::size_t size_bytes = 0;
    for (Place next = place; next.batch().first_index() < end();) {
      size_bytes += next.batch().size_bytes();
      if (!next.advance()) break;
    }
    found.batches = place.rest.first(size_bytes);
    found.memory = place.record.memory;
    found.batches_count = count_of(place.before);
    if (!question_.reads_on) return;
    std::uint64_t ahead_bytes = records_.share_of(question_.group);
    // Many readers want only one record.
    if (place.source != RecordCache::Source::kFetchedAhead)
      ahead_bytes = std::min(ahead_bytes, kFirstAheadBytes);
    std::vector<IndexItem> later = index_.list_later(
        scope_, [&](const IndexItem& item) { return item.first <= place.item.first; }, ahead_bytes);
    std::erase_if(later, [this](const IndexItem& item) { return item.first >= end(); });
    records_.fetch_ahead(archive_, later);
  }

  /// All data below the result is older than this time.
  [[nodiscard]] Index first_not_before(std::uint64_t time_ns) {
    const auto item = find([&](const IndexItem& each) { return each.time_before_ns < time_ns; });
    return item ? std::max(item->first, start().first) : start().first;
  }

  [[nodiscard]] Index first_kept(const HistoryQuestion::Keep& keep) {
    if (!keep.bytes && !keep.since_ns) return keep.from;
    Index first = start().first;
    if (keep.bytes && bounds_.at_end.bytes - bounds_.at_first.bytes > *keep.bytes) {
      const std::uint64_t bytes = bounds_.at_end.bytes - *keep.bytes;
      Place place = open(find([&](const IndexItem& item) { return item.bytes_before <= bytes; }));
      first = std::max(first, place.item.first);
      for (bool goes_on = true; goes_on && place.after().bytes <= bytes; goes_on = place.advance())
        first = std::max(first, place.batch().last_index().next());
    }
    if (!keep.since_ns) return first;
    Index young = first_not_before(*keep.since_ns);
    Place place = at_index(young);
    for (bool goes_on = true; goes_on; goes_on = place.advance()) {
      if (place.batch().kind() != BatchKind::kData) continue;
      if (backup::time_of(place.batch()) >= *keep.since_ns) break;
      young = place.batch().last_index().next();
    }
    return std::max(first, young);
  }

  /// Batches go whole, so the result can lie before `first`.
  [[nodiscard]] HistoryStart start_at(Index first) {
    if (first <= start().first) return start();
    HistoryStart next = start();
    next.first = end();
    next.count = count_of(bounds_.at_end);
    if (first < end()) {
      const Place place = at_index(first);
      next.first = place.batch().first_index();
      next.count = count_of(place.before);
    }
    for (Index below = next.first;
         below > start().first && next.data_index == start().data_index;) {
      const Place place = at_index(below.prev());
      for (const BatchView batch : backup::batches_in(place.record.bytes) | std::views::reverse) {
        if (batch.first_index() < below && batch.first_index() >= start().first)
          note_before(batch, next);
      }
      below = place.item.first;
    }
    return next;
  }

  /// Takes the batches before `next`, the latest first.
  static void note_before(BatchView batch, HistoryStart& next) {
    const Index last = batch.last_index();
    const bool is_data = batch.kind() == BatchKind::kData;
    if (last.next() == next.first) {
      next.prev_term = batch.term();
      next.prev_checksum = batch.header_checksum();
    }
    if (is_data && last > next.data_index) {
      next.data_index = last;
      next.data_term = batch.term();
    }
    const Sequence sequence = is_data ? writer_sequence(batch, last) : gap_sequence(batch);
    if (last <= next.missing_index || (!is_data && sequence == Sequence{})) return;
    next.missing_index = last;
    next.missing_sequence = sequence != Sequence{} ? sequence : kPlainEntries;
  }

  backup::IndexReader& index_;
  RecordCache& records_;
  const Publication& archive_;
  const HistoryQuestion& question_;
  backup::IndexReader::Scope scope_;
  History::Bounds bounds_;
};

}  // namespace

HistoryAnswer History::answer(const Publication& archive, const HistoryQuestion& question) {
  constexpr std::size_t kLogsMax = 16'384;
  Bounds bounds;
  {
    const std::scoped_lock lock(mutex_);
    if (const auto known = bounds_.find(question.group); known != bounds_.end())
      bounds = known->second;
  }
  Search search(index_, records_, archive, question);
  if (question.only_confirms) {
    const auto confirmed = backup::unless_damaged([&] {
      search.confirm_end();
      return HistoryAnswer{.code = Errc::kOk};
    });
    return confirmed.value_or(HistoryAnswer{});
  }
  try {
    bounds = search.find_bounds(bounds);
    {
      const std::scoped_lock lock(mutex_);
      if (bounds_.size() >= kLogsMax) bounds_.clear();
      bounds_[question.group] = bounds;
    }
    return search.answer();
  } catch (const Failure&) {
    const std::scoped_lock lock(mutex_);
    bounds_.erase(question.group);  // its stretch may have expired
    throw;
  }
}

}  // namespace sluice::tools::archive
