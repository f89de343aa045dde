#include "tests/sim/redundancy.h"

#include <algorithm>
#include <map>

#include "engine/shard/cluster/node_list.h"

namespace sluice::sim {

const raft::Raft* newest_copy(const IncidentCluster::Nodes& nodes, GroupId group) {
  const raft::Raft* best = nullptr;
  for (const Node* const node : nodes) {
    const raft::Raft* const raft = IncidentCluster::raft_of(*node, group);
    if (raft != nullptr && (best == nullptr || raft->commit_index() > best->commit_index()))
      best = raft;
  }
  return best;
}

std::string redundancy_problem(const IncidentCluster::Nodes& nodes,
                               const client::MembersOutcome& members, std::uint32_t groups,
                               std::size_t voters) {
  using State = client::Member::State;
  std::map<NodeId, std::string> zone_of;
  std::set<std::string> zones;
  std::vector<NodeId> cluster_voters;
  for (const client::Member& member : members.members) {
    if (member.state == State::kRemoved) continue;
    const std::string name = "node " + std::to_string(member.node.value());
    const auto runs = std::ranges::find_if(nodes, [&](const Node* node) {
      return node->id() == member.node && IncidentCluster::admission_of(*node) != nullptr;
    });
    if (runs == nodes.end()) return name + " is absent, and still a member";
    if ((*runs)->config().listen != member.address) return name + " is listed at an old address";
    if (!member.takes_placed) return name + " takes no placed groups";
    zones.insert(zone_of[member.node] = member.zone);
    if (member.state == State::kVoter) cluster_voters.push_back(member.node);
  }
  if (cluster_voters.size() != voters) return "the voters are " + shard::list(cluster_voters);
  for (std::uint32_t group = 0; group < groups; ++group) {
    const std::string name = "group " + std::to_string(group);
    const raft::Raft* const raft = newest_copy(nodes, GroupId(group));
    if (raft == nullptr) return name + " has no copy";
    const raft::Configuration& now = raft->configuration().configuration;
    std::set<std::string> used;
    bool is_whole = now.is_placed() ? now.voters.size() == 3
                                    : std::ranges::is_permutation(now.voters, cluster_voters);
    for (const NodeId voter : now.voters) {
      is_whole &= zone_of.contains(voter);
      if (is_whole) used.insert(zone_of[voter]);
    }
    if (now.joint() || !is_whole || used.size() < std::min(zones.size(), now.voters.size()))
      return name + " has the voters " + shard::list(now.voters) + (now.joint() ? ", jointly" : "");
  }
  return {};
}

void Quorums::look(const IncidentCluster::Nodes& nodes, std::uint32_t groups) {
  committed_.resize(groups);
  for (std::uint32_t group = 0; group < groups; ++group) {
    const raft::Raft* const raft = newest_copy(nodes, GroupId(group));
    if (raft == nullptr || raft->commit_index() == Index()) continue;
    const raft::ConfigurationAt& now = raft->committed_configuration();
    if (now.index >= committed_[group].index) committed_[group] = now;
  }
}

std::string Quorums::problem_without(const std::set<NodeId>& gone) const {
  for (std::size_t group = 0; group < committed_.size(); ++group) {
    const raft::Configuration& members = committed_[group].configuration;
    for (const std::vector<NodeId>& voters : {members.voters, members.outgoing}) {
      std::vector<NodeId> left = voters;
      std::erase_if(left, [&](NodeId node) { return gone.contains(node); });
      if (voters.empty() || 2 * left.size() > voters.size()) continue;
      return "group " + std::to_string(group) + " has only " + shard::list(left) + " of " +
             shard::list(voters);
    }
  }
  return {};
}

bool Quorums::have_voter(NodeId node) const {
  return std::ranges::any_of(committed_, [node](const raft::ConfigurationAt& each) {
    return each.configuration.has_voter(node);
  });
}

std::uint64_t Quorums::changes() const {
  std::uint64_t sum = 0;
  for (const raft::ConfigurationAt& each : committed_) sum += each.index.value();
  return sum;
}

}  // namespace sluice::sim
