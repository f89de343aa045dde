// Meter: the failure tolerance of each service, as far as the groups of this shard limit it.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "engine/placement/tolerance.h"
#include "engine/shard/meter.h"
#include "wire/fitness.h"
#include "wire/tolerance.h"

namespace sluice::shard {
namespace {

/// A removed node votes until each group has let it go.
std::vector<placement::Node> possible_voters(const Members& members, const FitnessWatch& fitness) {
  std::vector<placement::Node> nodes;
  for (const catalogue::Member& member : members.catalogue()->members) {
    nodes.push_back(
        {member.node, member.zone, member.is_fit(), fitness_of(fitness.of(member.node)).counts});
  }
  return nodes;
}

/// Only leaders name the voters of a group: the log of a node that catches up has older ones.
std::optional<placement::Quorum> quorum_of(GroupId id, group::Groups& groups,
                                           const Members& members) {
  if (groups.is_deleted(id)) return std::nullopt;
  const auto& reports = groups.whereabouts().reports;
  if (const auto found = reports.find(id); found != reports.end() && found->second.is_placed()) {
    const GroupReport& report = found->second;
    if (!report.is_heard()) return placement::Quorum{id};
    return placement::Quorum{id, report.voters, report.outgoing,
                             std::max<std::size_t>(report.wish.size(), 3)};
  }
  const group::Group* const group = groups.find(id);
  if (group == nullptr || group->raft.role() != raft::Role::kLeader)
    return placement::Quorum{id, members.voters().voters};
  const raft::Configuration& now = group->raft.configuration().configuration;
  return placement::Quorum{id, now.voters, now.outgoing};
}

}  // namespace

void Meter::read_tolerance(Figures& figures) const {
  const Members& members = parts_.members;
  group::Groups& groups = parts_.groups;
  const NodeId self = parts_.options.identity.node;
  figures.add(tolerance_figure::kVotes, 0);
  if (!members.takes_part()) return;
  const std::vector<placement::Node> nodes = possible_voters(members, parts_.fitness);
  const std::vector<NodeId>& voters = members.voters().voters;

  std::vector<placement::Quorum> needed;
  const auto need = [&](GroupId id) {
    if (const auto quorum = quorum_of(id, groups, members)) needed.push_back(*quorum);
  };
  // A group that rests and is not placed has the voters of the cluster, like some open ones.
  for (const group::Group* const group : groups.tally().open_groups()) need(group->id);
  for (const auto& [id, report] : groups.whereabouts().reports) {
    const group::Group* const group = groups.find(id);
    if (group == nullptr || group->tallied.counts) need(id);
  }
  const auto has_own_vote = [self](const placement::Quorum& quorum) {
    return std::ranges::count(quorum.voters, self) + std::ranges::count(quorum.outgoing, self) != 0;
  };
  figures.add(tolerance_figure::kVotes, std::ranges::any_of(needed, has_own_vote));
  if (members.catalogue()->was_removed(self)) return;
  tolerance_figure::add(figures, kAllLogs, placement::tolerance_of(nodes, voters, needed));

  const auto listens = [&](NodeId node, GroupId id) {
    return node == self || groups.claims().has(node, id);
  };
  for (const auto& [listener, claimed] : parts_.options.node->listeners.claims_by_name()) {
    needed.clear();
    for (const GroupId id : claimed) {
      if (groups.is_of_shard(id)) need(id);
    }
    tolerance_figure::add(figures, listener,
                          placement::tolerance_of(nodes, voters, needed, listens));
  }
}

}  // namespace sluice::shard
