// The highest time of the records in each part of a log that a search has read. Later searches skip
// the parts that are too old. Records have their producers' times, in any order, so the log's own
// index of append times does not help.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "wire/ids.h"

namespace sluice::kafka {

class TimeSpans {
 public:
  /// Neighbours are joined until they have this size.
  static constexpr std::size_t kSpanBytes = 1u << 20;

  struct Span {
    Index first{};
    Index end{};  // behind the last
    std::int64_t max_time_ms = 0;
    std::size_t size_bytes = 0;
  };

  /// Returns the first index from `from` on that may hold a time of `time_ms` or later.
  [[nodiscard]] Index skip(Index from, std::int64_t time_ms) const {
    auto span = std::ranges::upper_bound(spans_, from, {}, &Span::end);
    for (; span != spans_.end() && span->first <= from && span->max_time_ms < time_ms; ++span)
      from = span->end;
    return from;
  }

  /// Returns the highest time in the spans that begin after `from`, and at least 0.
  [[nodiscard]] std::int64_t highest_after(Index from) const {
    std::int64_t time_ms = 0;
    for (const Span& span : spans_)
      if (span.first > from) time_ms = std::max(time_ms, span.max_time_ms);
    return time_ms;
  }

  /// Entries from here on are new.
  [[nodiscard]] Index end() const { return spans_.empty() ? Index{} : spans_.back().end; }

  /// Takes what a read has found. Its time and size must be those of the new entries alone.
  void add(Span span) {
    if (spans_.empty()) return spans_.push_back(span);
    Span& last = spans_.back();
    if (span.end <= last.end) return;
    span.first = std::max(span.first, last.end);
    if (span.first > last.end || last.size_bytes >= kSpanBytes) return spans_.push_back(span);
    last = {last.first, span.end, std::max(last.max_time_ms, span.max_time_ms),
            last.size_bytes + span.size_bytes};
  }

  void forget_below(Index first) {
    while (!spans_.empty() && spans_.front().end <= first) spans_.pop_front();
  }

 private:
  std::deque<Span> spans_;  // ascending; they do not overlap
};

}  // namespace sluice::kafka
