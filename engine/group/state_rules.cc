#include "engine/group/state_rules.h"

#include <algorithm>
#include <memory>

#include "engine/group/group.h"

namespace sluice::group {
namespace {

Index held_by_majority(const Group& group, std::span<const NodeId> nodes) {
  Index best;
  if (group.state == nullptr) return best;
  for (const StateFacts::Held& candidate : group.state->held) {
    if (candidate.index <= best || std::ranges::find(nodes, candidate.node) == nodes.end())
      continue;
    const auto holders = std::ranges::count_if(group.state->held, [&](const auto& held) {
      return held.index >= candidate.index && std::ranges::find(nodes, held.node) != nodes.end();
    });
    if (2 * holders > std::ssize(nodes)) best = std::max(best, candidate.index);
  }
  return best;
}

}  // namespace

StateFacts& state_of(Group& group) {
  if (group.state == nullptr) group.state = std::make_unique<StateFacts>();
  return *group.state;
}

bool has_state(const Group& group) { return has_machine(group) || may_be_compacted(group); }

bool has_machine(const Group& group) {
  return (group.state != nullptr && group.state->marked) || newest_mark(group) != Index{};
}

Index newest_mark(const Group& group) {
  Index newest = group.state != nullptr ? group.state->mark : Index{};
  for (const PendingTrim& trim : group.pending_trims) {
    if (trim.is_mark) newest = trim.index;
  }
  return newest;
}

std::uint32_t version_after(const Group& group, Index index) {
  std::uint32_t version = 0;
  if (group.state != nullptr) {
    for (const StateFacts::Version& each : group.state->versions) {
      if (each.index <= index) version = each.number;
    }
  }
  for (const PendingTrim& trim : group.pending_trims) {
    if (trim.index <= index) version = std::max(version, trim.machine_version);
  }
  return version;
}

void note_version(Group& group, Index index, std::uint32_t version) {
  if (version > version_after(group, index)) state_of(group).versions.push_back({index, version});
}

Index first_after_trims(const Group& group) {
  Index first = group.first_index();
  if (group.state != nullptr) first = std::max(first, group.state->trim_wanted);
  for (const PendingTrim& trim : group.pending_trims) first = std::max(first, trim.first);
  return first;
}

Index snapshot_floor(const Group& group) {
  const raft::Configuration& members = group.raft.configuration().configuration;
  Index floor = held_by_majority(group, members.voters);
  // A change that is decided can enter the log behind a trim.
  if (const raft::Configuration* const due = group.raft.configuration_due()) {
    floor = std::min(floor, held_by_majority(group, due->voters));
  }
  return members.joint() ? std::min(floor, held_by_majority(group, members.outgoing)) : floor;
}

Index trim_limit(const Group& group) {
  if (!has_state(group)) return kWholeLog;
  Index limit = snapshot_floor(group).next();
  if (group.state == nullptr || !group.state->has_room) return limit;
  // Otherwise each snapshot of a learner could be too old for a vote when it arrives.
  for (const NodeId& learner : group.raft.configuration().configuration.learners) {
    const raft::Progress* const progress = group.raft.progress(learner);
    if (progress == nullptr || !progress->link_up()) continue;
    limit = std::min(limit, held_by_majority(group, std::span(&learner, 1)).next());
  }
  return limit;
}

bool needs_mark(const Group& group, Index first) {
  if (!has_machine(group) || first > group.raft.commit_index().next()) return false;
  const Index floor = snapshot_floor(group);
  return first > floor.next() && floor >= newest_mark(group);
}

Index delay_trim(Group& group, Index first) {
  if (group.state == nullptr || group.deleted) return first;
  if (!group.state->marked && !is_compacted(group)) return first;
  group.state->trim_wanted = std::max(group.state->trim_wanted, first);
  return std::min(first, std::max(group.state->keep_from, compacted_from(group)));
}

bool hold_trimmed_part(const Group& group, std::span<const NodeId> nodes) {
  if (!has_state(group) || group.deleted) return true;
  if (first_after_trims(group) <= compacted_from(group)) return true;
  return held_by_majority(group, nodes).next() >= first_after_trims(group);
}

}  // namespace sluice::group
