#include "engine/group/wish.h"

#include "engine/group/compaction_rules.h"
#include "engine/group/writer_rules.h"

namespace sluice::group {

WishOutcome propose_wish(Groups& groups, Group& group, const placement::WishRequest& request,
                         const catalogue::Catalogue& members, const placement::NodeTest& answers) {
  raft::Raft& raft = group.raft;
  if (raft.role() != raft::Role::kLeader) return {Errc::kNotLeader};
  const raft::Configuration& now = raft.configuration().configuration;
  const char* const kBusy = "another change of the group's members has to end first";
  if (now.joint() || now.revision > members.revision ||
      !raft.log().has(raft.commit_index(), raft.term()))
    return {Errc::kOverloaded, kBusy};
  const auto wish = placement::make_wish(request, now, members, answers);
  if (!wish) return {Errc::kInvalidRequest, wish.error()};
  const bool places = !wish->voters.empty();
  if (!places && !now.wish && raft.configuration_due() == nullptr) return {};
  if (places && (has_machine(group) || group.may_have_replicas())) {
    return {Errc::kInvalidRequest, "a group with a state machine stays on all nodes"};
  }
  const auto changed = raft.change_members(
      now.voters,
      places ? placement::learners_for(*wish, now, members, lacks_base(group)) : now.learners,
      members.revision, *wish);
  if (!changed) return {changed.error(), kBusy};
  groups.mark_dirty(group);
  return {.has_entry = true};
}

/// There is always an entry: its commit proves that this node still leads.
WishOutcome propose_demand(Groups& groups, Group& group, bool always) {
  if (!always && has_had_writer(group)) {
    return {Errc::kInvalidRequest, "group " + std::to_string(group.id.value()) +
                                       " has had a writer, so it keeps the fsync policy always"};
  }
  const raft::Configuration& now = group.raft.configuration().configuration;
  const auto changed = group.raft.change_demand(
      {.by_operator = always, .by_cluster = now.demand.by_cluster}, now.revision);
  if (!changed) return {changed.error(), "the group's leader is busy with another change"};
  groups.mark_dirty(group);
  return {.has_entry = true};
}

}  // namespace sluice::group
