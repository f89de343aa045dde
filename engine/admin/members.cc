#include "engine/admin/members.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "engine/admin/errors.h"
#include "engine/admin/successor.h"
#include "engine/client/statuses.h"

namespace sluice::admin {
namespace {

using client::MembersOutcome;
using client::NodeStatus;
using Change = client::MembersOptions::Change;

/// A node that hangs delays each look by this time.
constexpr std::uint32_t kStatusMsMax = 2'000;

std::size_t count_awaited(const std::vector<NodeStatus>& nodes, const MembersOutcome& members,
                          GroupId first, bool with_leaderless) {
  std::vector<GroupId> groups = client::unsettled_groups(nodes, members, first);
  if (with_leaderless || groups.empty()) return groups.size();
  const std::vector<GroupId> leaderless = client::leaderless_placed_groups(nodes);
  const GroupId first_new = members.first_created.value_or(GroupId(members.groups));
  std::erase_if(groups, [&](GroupId id) {
    return id < first_new && std::ranges::binary_search(leaderless, id);
  });
  return groups.size();
}

bool is_named_as_leader(const std::vector<NodeStatus>& nodes, NodeId leader) {
  return std::ranges::any_of(nodes, [leader](const NodeStatus& node) {
    return std::ranges::count(node.groups, leader, &client::GroupState::leader) != 0;
  });
}

/// Adds the first node that a leader waits for. `described` is that leader's state at the last
/// call.
void describe_wait(const std::vector<NodeStatus>& nodes, client::GroupState& described,
                   Remaining& rest) {
  for (const NodeStatus& leader : nodes) {
    for (const client::GroupState& group : leader.groups) {
      if (!is_leader(group) || group.waits_for == kNoNode) continue;
      const std::string name = "node " + std::to_string(group.waits_for.value());
      const auto node = std::ranges::find(nodes, group.waits_for, &NodeStatus::node);
      if (node == nodes.end()) {
        rest.text += "; " + name + " cannot be reached";
        return;
      }
      const auto there = std::ranges::find(node->groups, group.group, &client::GroupState::group);
      if (there == node->groups.end() || there->elsewhere) continue;
      const client::GroupState before = std::exchange(described, group);
      rest.entries = group.last_index - std::min(there->last_index, group.last_index);
      rest.may_fetch = there->first_index > Index(1) && before.group == group.group &&
                       before.waits_for == group.waits_for &&
                       there->last_index >= before.last_index;
      rest.text += "; " + name_of(group.group) + ": " + name;
      rest.text +=
          rest.may_fetch
              ? " has the log, and may still fetch the snapshot of a state machine"
              : " copies the log and is " + std::to_string(rest.entries) + " entries behind";
      return;
    }
  }
}

/// A weak fsync policy comes a moment after its revision.
bool uses_settings(const NodeStatus& node, const MembersOutcome& members) {
  if (node.members_revision != members.revision) return node.members_revision > members.revision;
  const auto policy = node.settings.find(ClusterSetting::kFsync);
  if (policy == node.settings.end() || policy->second.source < SettingSource::kCluster) return true;
  const ClusterSettings& wanted =
      policy->second.source == SettingSource::kTrial ? members.trial : members.settings;
  return fsync_in(wanted) == policy->second.value;
}

/// Returns true if one of the late members answers, so that it is worth waiting for.
bool find_late(SettingsOutcome& outcome) {
  outcome.late.clear();
  bool may_come = false;
  for (const client::Member& member : outcome.members.members) {
    if (member.state == client::Member::State::kRemoved) continue;
    const auto node = std::ranges::find_if(outcome.all.nodes, [&](const NodeStatus& each) {
      return each.reachable && each.node == member.node;
    });
    const bool answers = node != outcome.all.nodes.end();
    if (answers && uses_settings(*node, outcome.members)) continue;
    outcome.late.push_back(member.node);
    may_come |= answers;
  }
  return may_come;
}

/// Returns why the removal of `node` cannot leave `wanted` voters, or "". 0: as plan_removal().
/// The leader checks again, because another removal can come first.
std::string problem_of_removal(NodeId node, std::size_t wanted, std::size_t left, bool votes) {
  constexpr std::size_t kSafeVoters = 3;
  // The catalogue refuses to remove the last voter.
  if (wanted == left || (wanted == 0 && (!votes || left >= kSafeVoters || left == 0))) return {};
  const std::string name = "node " + std::to_string(node.value()), count = std::to_string(left);
  if (wanted != 0 && wanted != left + (votes ? 1 : 0)) {
    return "the cluster has " + count + " voters without " + name + ", not " +
           std::to_string(wanted);
  }
  return "no learner is up and undrained to take the vote of " + name +
         ". Start one with 'sluice serve --join'" +
         (left == 0 ? ""
                    : ", or shrink the cluster with --voters " + count + " (in a program: voters)");
}

}  // namespace

Task<Members> ask_members(Cluster& cluster, client::MembersOptions request,
                          std::uint32_t timeout_ms) {
  MembersOutcome outcome = co_await cluster.members(request, timeout_ms);
  if (outcome.code == Errc::kOk) co_return outcome;
  auto failed = cluster.failure(outcome, request.change != Change::kNone);
  // A refusal that may pass is asked again, so the deadline can come between question and answer.
  if (failed.error().unknown && !outcome.message.empty())
    failed.error().message += ". The answer before was: " + outcome.message;
  co_return failed;
}

std::vector<NodeId> voters_in(const MembersOutcome& members) {
  std::vector<NodeId> voters;
  for (const client::Member& member : members.members) {
    if (member.state == client::Member::State::kVoter) voters.push_back(member.node);
  }
  return voters;
}

Task<Outcome<client::MembersOptions>> plan_removal(Cluster& cluster, NodeId node,
                                                   std::uint32_t voters) {
  // With a name, the leader answers. A follower may not know of the last removal yet.
  const client::MembersOptions question{.name = "members"};
  const Members now = co_await ask_members(cluster, question);
  if (!now) co_return std::unexpected(now.error());
  const std::vector<NodeId> voting = voters_in(*now);
  const bool votes = std::ranges::count(voting, node) != 0;
  const std::size_t left = voting.size() - (votes ? 1 : 0);
  const std::size_t wanted = voters == kAllVoters ? voting.size() : voters;
  client::MembersOptions change{
      .change = Change::kRemove, .node = node, .voters = static_cast<std::uint32_t>(wanted)};
  const bool has_learner = std::ranges::count(now->members, client::Member::State::kLearner,
                                              &client::Member::state) != 0;
  if (votes && has_learner && (wanted == 0 || wanted == voting.size())) {
    const Survey all = co_await brief_survey(cluster, Detail::kFigures);
    change.by = next_voter(node, now->members, all.nodes);
  }
  if (change.by != kNoNode) {
    change.change = Change::kReplace;
  } else if (const std::string why = problem_of_removal(node, wanted, left, votes); !why.empty()) {
    co_return refusal(Errc::kInvalidRequest, "nothing was changed: " + why);
  }
  co_return change;
}

Task<Members> promote(Cluster& cluster, NodeId learner) {
  return ask_members(cluster, {.change = Change::kPromote, .node = learner});
}

Task<Members> replace_member(Cluster& cluster, NodeId node, NodeId by) {
  return ask_members(cluster, {.change = Change::kReplace, .node = node, .by = by});
}

Task<Members> move_member(Cluster& cluster, NodeId node, std::string address) {
  return ask_members(cluster,
                     {.change = Change::kMove, .node = node, .address = std::move(address)});
}

Task<Members> fill(Cluster& cluster, std::vector<NodeId> nodes) {
  return ask_members(cluster, {.change = Change::kFill, .nodes = std::move(nodes)});
}

Task<Members> drain(Cluster& cluster, std::vector<NodeId> nodes) {
  return ask_members(cluster, {.change = Change::kDrain, .nodes = std::move(nodes)});
}

Task<Members> set_zone(Cluster& cluster, NodeId node, std::string zone) {
  return ask_members(cluster, {.change = Change::kSetZone, .node = node, .zone = std::move(zone)});
}

Task<Members> set_maintenance(Cluster& cluster, NodeId node, bool is_on) {
  return ask_members(cluster,
                     {.change = Change::kSetMaintenance, .node = node, .maintenance = is_on});
}

Task<Members> begin_upgrade(Cluster& cluster) {
  return ask_members(cluster, {.change = Change::kUpgrade});
}

Task<std::vector<NodeStatus>> look_at_members(Cluster& cluster, const MembersOutcome& members,
                                              NodeId leaving, client::GroupSelection groups) {
  std::vector<Task<NodeStatus>> questions;
  for (const client::Member& member : members.members) {
    if (member.state == client::Member::State::kRemoved && member.node != leaving) continue;
    questions.push_back(
        cluster.status(member.node, std::min(cluster.timeout_ms(), kStatusMsMax), groups));
  }
  std::vector<NodeStatus> nodes = co_await when_all(std::move(questions));
  std::erase_if(nodes, [](const NodeStatus& node) { return !node.reachable; });
  co_return nodes;
}

client::GroupSelection created_groups(const MembersOutcome& members, GroupId first) {
  std::vector<GroupId> ids;
  for (std::uint32_t id = first.value(); id < members.groups; ++id) ids.emplace_back(id);
  return client::GroupSelection::named(std::move(ids));
}

Task<Remaining> await_members(Cluster& cluster, MembersOutcome members, GroupWait wait) {
  constexpr std::uint64_t kReportMs = 1'000, kLongPauseMs = 100;
  constexpr std::uint64_t kUnknown = std::numeric_limits<std::uint64_t>::max();
  Retry retry =
      wait.patience_ms == 0 ? Retry(cluster) : Retry(cluster, wait.patience_ms, kLongPauseMs);
  std::pair least(kUnknown, kUnknown);
  client::GroupState described;
  Remaining rest;
  NodeId leaving = kNoNode;  // it is often dead, so it is asked only while it leads
  std::string said;
  std::uint64_t said_ms = cluster.now_ms();
  // A creation beside many groups looks only at its own.
  GroupId first = members.first_created.value_or(GroupId(0));
  if (first.value() <= client::GroupSelection::brief().all_up_to) first = GroupId(0);
  client::GroupSelection selection;
  if (first != GroupId(0)) selection = created_groups(members, first);
  do {
    const auto nodes = co_await look_at_members(cluster, members, leaving, selection);
    leaving = is_named_as_leader(nodes, wait.leaving) ? wait.leaving : kNoNode;
    rest = {.groups = count_awaited(nodes, members, first, wait.with_leaderless),
            .entries = kUnknown};
    if (rest.groups == 0) break;
    rest.text = std::to_string(members.groups - rest.groups) + " of " +
                std::to_string(members.groups) + " groups are done";
    describe_wait(nodes, described, rest);
    if (const std::pair now(rest.groups, rest.entries); wait.patience_ms != 0 && now < least) {
      least = now;
      retry.renew();
    }
    if (wait.report && rest.text != said && cluster.now_ms() - said_ms >= kReportMs &&
        !retry.is_over()) {
      wait.report(said = rest.text);
      said_ms = cluster.now_ms();
    }
  } while (co_await retry.again());
  co_return rest;
}

Task<Outcome<void>> change_members(Cluster& cluster, client::MembersOptions change,
                                   std::uint32_t voters) {
  if (change.change == Change::kRemove) {
    const Outcome<client::MembersOptions> plan =
        co_await plan_removal(cluster, change.node, voters != 0 ? voters : change.voters);
    if (!plan) co_return std::unexpected(plan.error());
    change = *plan;
  }
  const bool removes = change.change == Change::kRemove || change.change == Change::kReplace;
  const Members members = co_await ask_members(cluster, change);
  if (!members) co_return std::unexpected(members.error());
  const GroupWait wait{.leaving = change.node, .with_leaderless = removes};
  const Remaining rest = co_await await_members(cluster, *members, wait);
  if (rest.groups == 0) co_return Outcome<void>();
  co_return std::unexpected(
      Error{Errc::kTimeout,
            "the change is accepted, but " + std::to_string(rest.groups) +
                " groups have not made it yet: keep all nodes running, and repeat the call",
            /*unknown=*/true});
}

Task<Members> configure(Cluster& cluster, SettingsChange change) {
  const client::MembersOptions request{.change = Change::kConfigure,
                                       .settings = std::move(change.settings),
                                       .unset = std::move(change.unset),
                                       .trial_ms = change.trial_ms};
  Members members = co_await ask_members(cluster, request, change.timeout_ms);
  if (!members && members.error().code == Errc::kForbidden) {
    members.error().message =
        "the login failed, or the user lacks the right 'admin' on all groups: check --tls-dir and "
        "--user" +
        last_refusal(cluster);
  }
  co_return members;
}

Task<Outcome<SettingsOutcome>> change_settings(Cluster& cluster, SettingsChange change) {
  Members members = co_await configure(cluster, std::move(change));
  if (!members) co_return std::unexpected(members.error());
  SettingsOutcome outcome;
  outcome.members = std::move(*members);
  for (Retry retry(cluster);;) {
    outcome.all = co_await brief_survey(cluster);
    if (!find_late(outcome)) co_return outcome;
    if (!co_await retry.again()) co_return outcome;
  }
}

Task<Outcome<client::AccessOutcome>> ask_access(Cluster& cluster, client::AccessOptions request) {
  client::AccessOutcome outcome = co_await cluster.access(request);
  if (outcome.code == Errc::kOk) co_return outcome;
  auto failed =
      cluster.failure("the cluster", outcome.code, request.change != AccessChangeKind::kNone);
  if (!outcome.message.empty()) failed.error().message = outcome.message;
  co_return failed;
}

}  // namespace sluice::admin
