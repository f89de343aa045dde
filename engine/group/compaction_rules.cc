#include "engine/group/compaction_rules.h"

#include <algorithm>

#include "engine/group/group.h"

namespace sluice::group {

Index compacted_from(const Group& group, Index index) {
  Index from;
  if (group.state == nullptr) return from;
  for (const CompactionFacts::Switch& each : group.state->compaction.switches) {
    if (each.index <= index) from = each.from;
  }
  return from;
}

Index compacted_from(const Group& group) { return compacted_from(group, kWholeLog); }

bool may_be_compacted(const Group& group) {
  return is_compacted(group) || std::ranges::any_of(group.pending_trims, [](const auto& trim) {
           return trim.compaction.has_value();
         });
}

bool is_void_base(const Group& group, Index index) {
  if (group.state == nullptr || group.state->compaction.switches.empty()) {
    return index < group.first_index().prev() && !has_state(group);  // the end is trimmed
  }
  const CompactionFacts::Switch& newest = group.state->compaction.switches.back();
  return index < std::max(newest.index, newest.from);
}

const Base* base_of(const Group& group) {
  if (!is_compacted(group)) return nullptr;
  const Base& base = group.state->compaction.base;
  const bool is_continued = base.index >= group.first_index().prev();
  return is_continued && !is_void_base(group, base.index) ? &base : nullptr;
}

bool lacks_base(const Group& group) {
  return is_compacted(group) && first_uncompacted(group) < group.first_index();
}

Index first_uncompacted(const Group& group) {
  const Base* const base = base_of(group);
  return base != nullptr ? base->index.next() : compacted_from(group);
}

void note_compaction(Group& group, Index index, const CompactionMark& committed) {
  CompactionFacts& facts = state_of(group).compaction;
  if (committed.from != compacted_from(group)) facts.switches.push_back({index, committed.from});
  while (facts.switches.size() > 1 && facts.switches[1].index < group.index.first_index()) {
    facts.switches.erase(facts.switches.begin());
  }
  facts.mark = committed.wants_base ? index : Index{};
  facts.mark_ns = committed.time_ns;
}

void reset_compaction(Group& group, Index from) {
  if (group.state != nullptr) group.state->compaction = {};
  if (from != Index{}) state_of(group).compaction.switches.push_back({Index{}, from});
}

}  // namespace sluice::group
