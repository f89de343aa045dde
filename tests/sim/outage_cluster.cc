#include "tests/sim/outage_cluster.h"

#include <algorithm>

#include "tests/sim/settings_change.h"

namespace sluice::sim {

OutageCluster::OutageCluster(World& world, IncidentCluster& cluster, const Nodes& nodes)
    : world_(world), cluster_(cluster), nodes_(nodes) {
  cluster_.watch(checks_);
}

client::MembersOutcome OutageCluster::change(const client::MembersOptions& options) {
  const bool is_demand = options.change == client::MembersOptions::Change::kSetFsync;
  if (is_demand && !options.always) checks_.expect_end(options.group);
  const Time asked = world_.now();
  world_.trace("operator", to_text(options));
  client::MembersOutcome outcome = cluster_.change_members(options);
  if (is_demand && options.always) checks_.confirm_demand(options.group, asked);
  return outcome;
}

bool OutageCluster::is_confirmed(GroupId group, const client::MembersOutcome& outcome) {
  const bool is_reported = std::ranges::any_of(nodes_, [&](const Node* node) {
    return node->state() == Node::State::kUp &&
           confirms(cluster_.status_of(*node), group, outcome.revision);
  });
  if (is_reported) checks_.confirm_policy(group, outcome.revision);
  return is_reported;
}

void OutageCluster::confirm(const client::MembersOutcome& outcome) {
  for (const GroupId group : groups_to_confirm(outcome, cluster_.groups())) {
    cluster_.wait("group " + std::to_string(group.value()) + " confirms the policy",
                  [&] { return is_confirmed(group, outcome); });
  }
}

void OutageCluster::cut_power(const Nodes& some) {
  for (Node* const node : some) node->power_off();
  for (std::uint32_t g = 0; g < cluster_.groups(); ++g)
    cluster_.allow_loss(GroupId(g), checks_.safe_index(GroupId(g)));
}

void OutageCluster::start(const Nodes& some) {
  Network& network = cluster_.network();
  for (Node* const node : some) {
    if (!network.has_power(node->number())) network.power_on(node->number());
    if (!node->has_process()) node->start();
  }
}

bool OutageCluster::have_demand(GroupId group, const Nodes& some) {
  return std::ranges::all_of(some, [group](const Node* node) {
    const raft::Raft* const raft = IncidentCluster::raft_of(*node, group);
    if (raft == nullptr) return false;
    const auto& [index, configuration] = raft->configuration();
    return configuration.demand.any() &&
           index <= std::min(raft->durable_index(), raft->commit_index());
  });
}

void OutageCluster::check_logs() {
  cluster_.resume_appends();
  cluster_.wait_for_service();
  cluster_.stop_appends();
  for (std::uint32_t g = 0; g < cluster_.groups(); ++g) cluster_.check_log(GroupId(g));
  cluster_.resume_appends();
}

}  // namespace sluice::sim
