#include "engine/group/successor.h"

#include <algorithm>

namespace sluice::group {
namespace {

/// Of the preferred node, in Members::voters.
std::size_t place_of(GroupId group, const Members& members) {
  return (group.value() / members.shards + group.value() % members.shards) % members.voters.size();
}

/// All that is committed was sent to it.
bool is_close(const raft::Raft& raft, NodeId node) {
  const raft::Progress* progress = raft.progress(node);
  return progress != nullptr && progress->state() == raft::Progress::State::kReplicate &&
         progress->next_index() > raft.commit_index();
}

bool has_expired(const Members& members, NodeId node) {
  return std::ranges::find(members.expired, node) != members.expired.end();
}

/// Asks any valid voter that follows closely and has room on its disk.
bool hand_to_valid(raft::Raft& raft, const Members& members) {
  return std::ranges::any_of(members.voters, [&](NodeId node) {
    const raft::Progress* const progress = raft.progress(node);
    return progress != nullptr && !progress->disk_full() && !has_expired(members, node) &&
           raft.transfer_leadership(node).has_value();
  });
}

}  // namespace

bool Members::shuns(NodeId node) const {
  return has_expired(*this, node) && !has_expired(*this, self);
}

LeadersOf::LeadersOf(const Group& group, const Members& all) : all_(all) {
  const raft::Configuration& now = group.raft.configuration().configuration;
  if (!now.is_placed()) return;
  std::vector<NodeId> voters = now.wish->voters;
  std::erase_if(voters, [&](NodeId node) { return !now.has_voter(node); });
  if (voters.empty()) voters = now.voters;
  std::ranges::sort(voters);
  // The nodes of a group need not reach the same voters of the cluster, so no number of shards
  // counts. Its first voters are shuffled anyway.
  own_ = Members{.self = all.self,
                 .voters = std::move(voters),
                 .shards = 1,
                 .expired = all.expired,
                 .ailing = all.ailing};
}

NodeId preferred_node(GroupId group, const Members& members) {
  return members.voters[place_of(group, members)];
}

Result<void> hand_over(Group& group, const Members& members) {
  raft::Raft& raft = group.raft;
  const std::size_t count = members.voters.size();
  const std::size_t first = place_of(group.id, members);
  const bool some_are_valid =
      std::ranges::any_of(members.voters, [&](NodeId node) { return !has_expired(members, node); });
  for (std::size_t i = first; i < first + 2 * count; ++i) {
    const NodeId node = members.voters[i % count];
    const bool ails = std::ranges::count(members.ailing, node) != 0;
    if (ails != (i >= first + count)) continue;
    if (some_are_valid && has_expired(members, node)) continue;
    // One that is about to stop may have declined before.
    if (is_close(raft, node) && raft.transfer_leadership(node)) return {};
  }
  const NodeId closest = raft.successor();
  if (has_expired(members, closest) && hand_to_valid(raft, members)) return {};
  if (closest == kNoNode || members.shuns(closest)) return fail(Errc::kOverloaded);
  return raft.transfer_leadership(closest);
}

}  // namespace sluice::group
