// MemberChanges: the steps of a group with a wish (placement/wishes.h).
#include "engine/group/compaction_rules.h"
#include "engine/placement/wishes.h"
#include "engine/shard/cluster/member_changes.h"

namespace sluice::shard {

bool MemberChanges::follow_wish(group::Group& group, const catalogue::Catalogue& wanted,
                                const group::Members& voters, Change& change) {
  raft::Raft& raft = group.raft;
  const auto& [index, now] = raft.configuration();
  // A learner of an earlier configuration may have dropped its copy since.
  if (change.configuration != index) change = {.term = change.term, .configuration = index};
  if (change.done_at_revision == wanted.revision) return false;
  change.standing.waits_for = kNoNode;
  if (now.joint() || index > raft.commit_index() || now.revision > wanted.revision ||
      !raft.log().has(raft.commit_index(), raft.term()))
    return true;

  const placement::Leader leader{
      .self = voters.self,
      .answers = [&](NodeId node) { return answers_(node, group.id); },
      .has_caught_up = [&](NodeId node) { return has_caught_up(group, change, node); },
      .lacks_base = group::lacks_base(group)};
  const catalogue::Step step = placement::next_move(now, wanted, leader);
  if (index == Index{} || now.revision < wanted.fence_revision) {
    (void)raft.change_members(now.voters, now.learners, wanted.revision, now.wish);
    return true;
  }
  const bool is_done = step.kind == catalogue::Step::Kind::kDone;
  if (now.is_placed() ? placement::releases_removed(now, wanted) : is_done)
    change.standing.revision = wanted.revision;
  if (step.kind == catalogue::Step::Kind::kChange) {
    change_members(group, step, wanted.revision, voters, change);
    return true;
  }
  change.standing.waits_for = step.waits_for;
  // Only another wish or catalogue helps against a node that is not fit.
  if (!is_done && (now.has_member(step.waits_for) || leader.lacks_base)) return true;
  change.done_at_revision = wanted.revision;
  return false;
}

/// Any other successor would have to hand over again.
bool MemberChanges::hand_to_staying(group::Group& group, const std::vector<NodeId>& staying,
                                    const group::Members& voters) {
  group::Members next = voters;
  next.voters = staying;
  std::ranges::sort(next.voters);
  const NodeId preferred = groups_.claims().preferred_node(group.id, next);
  const auto takes_over = [&](NodeId node) {
    return group.raft.transfer_leadership(node).has_value();
  };
  return takes_over(preferred) || std::ranges::any_of(staying, takes_over);
}

}  // namespace sluice::shard
