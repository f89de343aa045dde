#include "segments/group_index.h"

#include <algorithm>
#include <vector>

#include "wire/check.h"

namespace sluice::segments {

GroupIndex::GroupIndex(const TrimPoint& start)
    : start_(start), end_(start), first_index_(start.prev_index.next()) {}

bool GroupIndex::continues(BatchView batch) const {
  return batch.first_index() == last_index().next() && batch.term() >= last_term() &&
         batch.previous_checksum() == last_checksum();
}

void GroupIndex::append(BatchView batch, const Location& location) {
  SLUICE_CHECK(continues(batch));
  append(Entry{batch.first_index(), batch.header_checksum(), batch.term(), location,
               batch.entry_count(), batch.kind()},
         batch.header().timestamp_ns());
}

void GroupIndex::append(const Entry& entry, std::uint64_t stamp_ns) {
  SLUICE_CHECK(entry.first_index == last_index().next() && entry.term >= last_term());
  SLUICE_CHECK(entry.entry_count > 0);
  entries_.push_back(entry);
  if (entry.folded != 0) age(entries_.size());
  end_ = end_of(entry);
  bytes_ += entry.location.size_bytes;
  if (entry.kind == BatchKind::kTrim) return times_.append_trim(entry.last_index(), stamp_ns);
  times_.append(entry.last_index(), stamp_ns);
}

void GroupIndex::move(std::size_t i, const Location& location) {
  Entry& entry = i >= old_count_ ? entries_[i - old_count_] : (*old_)[i];
  SLUICE_CHECK(entry.folded == 0);
  entry.location = location;
  entry.moved = true;
}

bool GroupIndex::fold(const Entry& run) {
  SLUICE_CHECK(run.folded != 0 && !run.spans);
  const auto begin = position_of(run.first_index);
  if (!begin || batch(*begin).first_index != run.first_index) return false;
  const std::size_t end = *begin + run.folded;
  if (end > batch_count() || end_of(batch(end - 1)) != end_of(run)) return false;
  Entry folded = run;
  for (std::size_t i = *begin; i < end; ++i) {
    const Entry& entry = batch(i);
    if (entry.folded != 0 || entry.location.epoch != run.location.epoch) return false;
    folded.moved |= entry.moved;
  }
  if (*begin >= old_count_) {
    age(*begin - old_count_);
    for (std::size_t i = 0; i < run.folded; ++i) entries_.pop_front();
    old_->push_back(folded);
  } else {
    age(end - std::min(end, old_count_));
    const auto first = old_->begin() + static_cast<std::ptrdiff_t>(*begin);
    *first = folded;
    old_->erase(first + 1, first + run.folded);
  }
  note_old();
  return true;
}

void GroupIndex::unfold(std::size_t i, std::span<const Entry> batches) {
  SLUICE_CHECK(batch(i).folded == batches.size());
  replace(i, batches);
}

void GroupIndex::replace(std::size_t i, std::span<const Entry> parts) {
  const Entry run = batch(i);
  SLUICE_CHECK(run.folded != 0 && parts.front().first_index == run.first_index);
  SLUICE_CHECK(end_of(parts.back()) == end_of(run));
  for (const Entry& part : parts) bytes_ += part.location.size_bytes;
  bytes_ -= run.location.size_bytes;
  const auto first = old_->begin() + static_cast<std::ptrdiff_t>(i);
  *first = parts.front();
  if (parts.size() > 1) old_->insert(first + 1, parts.begin() + 1, parts.end());
  note_old();
}

bool GroupIndex::fold(const Entry& span, std::span<const Run> runs) {
  SLUICE_CHECK(span.spans && span.folded == runs.size());
  // The number of runs at the beginning of `rest` for which one entry stands. 0: the log lacks
  // them.
  const auto fold_first = [&](std::span<const Run> rest) -> std::size_t {
    const Entry& run = rest.front().entry;
    if (const Entry* const batch = find(run.first_index); batch != nullptr && batch->folded == 0) {
      (void)fold(run);
    }
    const Entry* const entry = find(run.first_index);
    // A start can write a moved batch again as an appended one. The index must not forget the move.
    if (entry == nullptr || entry->folded == 0 || entry->first_index != run.first_index ||
        entry->location.epoch != run.location.epoch || entry->moved != run.moved) {
      return 0;
    }
    if (!entry->spans) return entry->location.offset == run.location.offset ? 1 : 0;
    // It is a span of a digest that was joined with others.
    if (entry->folded > rest.size()) return 0;
    const Entry& last = rest[entry->folded - 1u].entry;
    const bool same = end_of(*entry) == end_of(last) && entry->last_epoch() == last.location.epoch;
    return same ? entry->folded : 0;
  };
  std::ptrdiff_t entries = 0;
  for (; !runs.empty(); ++entries) {
    const std::size_t count = fold_first(runs);
    if (count == 0) return false;
    runs = runs.subspan(count);
  }
  const auto first = old_->begin() + static_cast<std::ptrdiff_t>(*position_of(span.first_index));
  SLUICE_CHECK(end_of(first[entries - 1]) == end_of(span));
  *first = span;
  old_->erase(first + 1, first + entries);
  note_old();
  return true;
}

void GroupIndex::unfold(std::size_t i, std::span<const Run> runs) {
  SLUICE_CHECK(batch(i).spans);
  std::vector<Entry> entries;
  entries.reserve(runs.size());
  for (const Run& run : runs) {
    entries.push_back(run.entry);
    // A start has only learned when the span begins and ends.
    note_time(run.entry.last_index(), run.stamp_ns);
  }
  unfold(i, entries);
}

const GroupIndex::Entry& GroupIndex::old_batch(std::size_t i) const { return (*old_)[i]; }

/// Moves the first `count` recent entries to the old ones.
void GroupIndex::age(std::size_t count) {
  if (!old_) old_.emplace();
  for (; count > 0; --count) {
    old_->push_back(entries_.front());
    entries_.pop_front();
  }
  note_old();
}

void GroupIndex::note_old() {
  old_count_ = old_->size();
  old_last_ = old_->empty() ? Index{} : old_->back().last_index();
}

void GroupIndex::pop_back() {
  if (!entries_.empty()) return entries_.pop_back();
  old_->pop_back();
  note_old();
}

void GroupIndex::pop_front() {
  if (old_count_ == 0) return entries_.pop_front();
  old_->pop_front();
  note_old();
}

std::optional<std::size_t> GroupIndex::position_of(Index index) const {
  if (index < first_index_ || index > last_index()) return std::nullopt;
  if (index <= old_last_) {
    const auto behind = std::ranges::upper_bound(*old_, index, {}, &Entry::first_index);
    return static_cast<std::size_t>(behind - old_->begin()) - 1;
  }
  if (entries_.back().first_index <= index) return batch_count() - 1;
  // The last entry that begins at or before `index`: in ever larger steps from the end, then
  // halved.
  std::size_t after = entries_.size();
  std::size_t step = 1;
  while (step <= after && entries_[after - step].first_index > index) {
    after -= step;
    step *= 2;
  }
  std::size_t before = step <= after ? after - step : 0;
  SLUICE_CHECK(before < after && entries_[before].first_index <= index);
  while (after - before > 1) {
    const std::size_t middle = before + (after - before) / 2;
    (entries_[middle].first_index > index ? after : before) = middle;
  }
  return old_count_ + before;
}

const GroupIndex::Entry* GroupIndex::find(Index index) const {
  const auto position = position_of(index);
  return position ? &batch(*position) : nullptr;
}

}  // namespace sluice::segments
