#include "engine/session/entry_ids.h"

#include <algorithm>
#include <cstddef>

namespace sluice::session {

void EntryIds::add(std::span<const client::Entry> entries) {
  for (auto at = entries.begin(); at != entries.end();) {
    const client::Entry& first = *at;
    at = std::find_if(at, entries.end(), [&](const client::Entry& entry) {
      return entry.time_ns != first.time_ns || entry.term != first.term;
    });
    add_run(first.index, {std::prev(at)->next().prev(), first.term, first.time_ns});
  }
}

void EntryIds::add_run(Index first, const EntryId& last) {
  if (last.index > (runs_.empty() ? Index(0) : runs_.back().last.index)) {
    runs_.push_back({first, last});
  }
}

EntryId EntryIds::take_before(Index next) {
  while (!runs_.empty() && runs_.front().last.index.next() < next) runs_.pop_front();
  if (runs_.empty() || (runs_.front().first >= next && !has_shrunk_)) return {};
  const Run& run = runs_.front();
  return {std::max(next.prev(), run.first), run.last.term, run.last.time_ns};
}

void EntryIds::shrink(Index delivered) {
  constexpr std::size_t kDeliveredRunsMax = 8192;
  while (runs_.size() > kDeliveredRunsMax && runs_[kDeliveredRunsMax].first < delivered) {
    runs_.pop_front();
    has_shrunk_ = true;
  }
}

}  // namespace sluice::session
