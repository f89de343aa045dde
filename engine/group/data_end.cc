#include "engine/group/data_end.h"

#include <algorithm>

namespace sluice::group {

DataEnd DataEnds::committed(const segments::GroupIndex& log, Index commit_index) {
  if (commit_index <= seen_to_) return committed_;
  // What nobody asked for before it was trimmed is in trimmed_.
  if (seen_to_ < log.first_index()) committed_ = trimmed_;
  const Index from = std::max(seen_to_.next(), log.first_index());
  if (const auto end = last_between(log, from, commit_index.next())) committed_ = *end;
  seen_to_ = commit_index;
  return committed_;
}

std::optional<DataEnd> DataEnds::last_between(const segments::GroupIndex& log, Index from,
                                              Index before) {
  if (before <= from) return std::nullopt;
  const auto newest = log.position_of(std::min(before.prev(), log.last_index()));
  for (std::size_t i = newest ? *newest + 1 : 0; i > 0; --i) {
    const segments::GroupIndex::Entry& batch = log.batch(i - 1);
    if (batch.last_index() < from) break;
    // Callers name the beginning of a batch, and a folded run has only data.
    if (batch.folded != 0 && batch.last_index() >= before && batch.first_index < before) {
      return DataEnd{before.prev(), batch.term};
    }
    if (batch.kind == BatchKind::kData && batch.last_index() < before) {
      return DataEnd{batch.last_index(), batch.term};
    }
  }
  return std::nullopt;
}

}  // namespace sluice::group
