// The sequences of a writer's records and of gaps (wire/gaps.h), by their indexes. With them the
// start of a log names its last missing record, wherever a trim ends, and however many writers have
// followed. A run ends only at a batch without data, which costs the log's index more. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "wire/ids.h"

namespace sluice::group {

class RecordRuns {
 public:
  struct Run {
    Sequence first{};
    Index first_index{};
    std::uint64_t count = 0;
    [[nodiscard]] Index end() const { return first_index + count; }
  };

  /// Ignores the part that lies before the end of the last run.
  void add(const Run& run) {
    const Index from = runs_.empty() ? run.first_index : std::max(run.first_index, end());
    if (from >= run.end()) return;
    const Run rest{run.first + (from - run.first_index), from, run.end() - from};
    if (!runs_.empty() && from == end() && rest.first == runs_.back().first + runs_.back().count) {
      runs_.back().count += rest.count;
    } else {
      runs_.push_back(rest);
    }
  }

  void truncate_from(Index from) {
    while (!runs_.empty() && runs_.back().first_index >= from) runs_.pop_back();
    if (!runs_.empty() && end() > from) runs_.back().count = from - runs_.back().first_index;
  }

  /// The log begins at `first` now. The last run before that stays.
  void trim_to(Index first) {
    const auto kept = std::ranges::lower_bound(runs_, first, {}, &Run::first_index);
    if (kept != runs_.begin()) runs_.erase(runs_.begin(), kept - 1);
    if (runs_.capacity() > 4 * runs_.size() + 4) runs_.shrink_to_fit();
  }

  /// Returns the runs that have an index from `from` on, and one below `before`.
  [[nodiscard]] std::span<const Run> between(Index from, Index before) const {
    const auto first = std::ranges::upper_bound(runs_, from, {}, &Run::end);
    return {first, std::ranges::lower_bound(first, runs_.end(), before, {}, &Run::first_index)};
  }

 private:
  [[nodiscard]] Index end() const { return runs_.back().end(); }

  std::vector<Run> runs_;
};

}  // namespace sluice::group
