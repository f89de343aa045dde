#include "engine/group/data_counts.h"

#include <algorithm>
#include <iterator>

#include "wire/check.h"
#include "wire/data_count.h"

namespace sluice::group {

DataCounts::DataCounts(Index trimmed, std::optional<std::uint64_t> without_data,
                       const DataEnd& data_end)
    : start_{trimmed.next(), trimmed.value() - without_data.value_or(0)},
      mark_(without_data ? Index{} : kNoMark) {
  if (!without_data && data_end.last_index == Index{}) start_.count = 0;
}

void DataCounts::add(BatchView batch) {
  if (counts_as_data(batch)) return;
  if (const auto count = marked_count(batch); count && !is_counted()) {
    adopt(batch.first_index(), *count);
  }
  const Step step{batch.last_index().next(), before(batch.first_index())};
  if (!steps_.empty() && steps_.back().count == step.count) steps_.pop_back();
  steps_.push_back(step);
}

void DataCounts::adopt(Index mark, std::uint64_t count) {
  mark_ = mark;
  const std::uint64_t own = before(mark);
  const std::uint64_t trimmed = count - std::min(count, own - start_.count);
  for (Step& step : steps_) step.count = step.count - start_.count + trimmed;
  start_.count = trimmed;
}

void DataCounts::truncate_from(Index from) {
  if (mark_ >= from) mark_ = kNoMark;
  const std::uint64_t count = before(from);
  while (!steps_.empty() && steps_.back().index > from) steps_.pop_back();
  if (before(from) != count) steps_.push_back({from, count});
}

void DataCounts::trim_to(Index first) {
  if (first <= start_.index) return;
  start_ = {first, before(first)};
  steps_.erase(steps_.begin(), std::ranges::upper_bound(steps_, first, {}, &Step::index));
  if (steps_.capacity() > 4 * steps_.size() + 16) steps_.shrink_to_fit();
}

/// Precondition: `index` is below that of the last step.
std::uint64_t DataCounts::search(Index index) const {
  if (index <= start_.index) return start_.count;
  const auto next = std::ranges::upper_bound(steps_, index, {}, &Step::index);
  const Step& step = next == steps_.begin() ? start_ : *std::prev(next);
  return std::min(step.count + (index - step.index), next->count);
}

Index DataCounts::index_of(std::uint64_t count) const {
  SLUICE_CHECK(count >= start_.count);
  const auto next = std::ranges::upper_bound(steps_, count, {}, &Step::count);
  const Step& step = next == steps_.begin() ? start_ : *std::prev(next);
  return step.index + std::min(count - step.count, kNoMark - step.index);
}

std::optional<std::uint64_t> DataCounts::without_data_below(Index first, Index commit_index) const {
  if (!is_counted() || mark_ > commit_index) return std::nullopt;
  // It wraps around if the mark names more entries than this node has indexes before `first`.
  return first.prev().value() - before(first);
}

}  // namespace sluice::group
