// An operator who places the groups of a run, and moves them while faults happen.
#include <algorithm>

#include "tests/sim/run.h"

namespace sluice::sim {

using client::MembersOptions;

const raft::Raft* Run::leader_of(GroupId id) const {
  const Node* const node = checks_.newest_leader(id).node;
  const group::Group* const group = node != nullptr ? group_of(*node, id) : nullptr;
  return group != nullptr ? &group->raft : nullptr;
}

std::vector<NodeId> Run::lasting_nodes() const {
  std::vector<NodeId> ids;
  for (const auto& node : nodes_) {
    if (!node->final && !node->replaced) ids.push_back(node->id());
  }
  return ids;
}

bool Run::wishes_for_lost_node(GroupId id) const {
  const raft::Raft* const leader = leader_of(id);
  if (leader == nullptr || !leader->configuration().configuration.wish) return false;
  const std::vector<NodeId> lasting = lasting_nodes();
  const std::vector<NodeId>& wish = leader->configuration().configuration.wish->voters;
  if (wish.empty()) return lasting.size() < nodes_.size();
  return std::ranges::any_of(wish,
                             [&](NodeId node) { return std::ranges::count(lasting, node) == 0; });
}

void Run::move_from_time_to_time(GroupId id) {
  const auto later = [this, id] {
    world_.after(kMs + moves_.below(scenario_.move_ms * kMs),
                 [this, id] { move_from_time_to_time(id); });
  };
  if (unattended_) return;
  if (faults_over_ && !wishes_for_lost_node(id)) return later();
  MembersOptions move{
      .change = MembersOptions::Change::kPlace, .timeout_ms = 1500, .group = id, .pinned = true};
  if (!faults_over_ && moves_.below(5) == 0) {
    move.replicas = moves_.pick({3u, 5u, MembersOptions::kEverywhere});
  } else {
    move.nodes = lasting_nodes();
    moves_.shuffle(std::span(move.nodes));
    move.nodes.resize(3);
  }
  ++moves_asked_;
  clients_.back()->change_members(move, [this, later](const client::MembersOutcome&) {
    --moves_asked_;
    later();
  });
}

bool Run::has_arrived(GroupId id) const {
  const raft::Raft* const leader = leader_of(id);
  if (leader == nullptr || moves_asked_ != 0 || wishes_for_lost_node(id)) return false;
  const auto& [index, members] = leader->configuration();
  if (!members.wish) return true;
  return index <= leader->commit_index() && !members.joint() && members.learners.empty() &&
         std::ranges::is_permutation(members.voters,
                                     members.is_placed() ? members.wish->voters : lasting_nodes());
}

bool Run::belongs_on(const Node& node, GroupId id) const {
  const raft::Raft* const leader = leader_of(id);
  if (leader == nullptr) return true;
  const raft::Configuration& members = leader->configuration().configuration;
  return !members.is_placed() || members.has_member(node.id());
}

}  // namespace sluice::sim
