#include "tools/backup/survey.h"

#include <algorithm>
#include <set>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "engine/client/statuses.h"

namespace sluice::tools::backup {
namespace {

/// After this time the next node is asked.
std::uint32_t node_timeout_ms(const admin::Cluster& cluster) {
  constexpr std::uint32_t kNodeMsMax = 2000;
  return std::min(cluster.timeout_ms(), kNodeMsMax);
}

Survey survey_of(std::string name, const client::MembersOutcome& members, client::NodeStatus node) {
  Survey found{.name = std::move(name),
               .numbers = members.groups,
               .node = std::move(node),
               .voters = admin::voters_in(members),
               .offsets_group = members.offsets_group.value_or(GroupId(0)),
               .settings = members.settings,
               .names = members.names,
               .revision = members.revision};
  found.directory_group = members.directory_group.value_or(GroupId(0));
  std::ranges::stable_partition(found.voters, [&](NodeId id) { return id == found.node.node; });
  if (const auto decoded = catalogue::decode(members.catalogue)) {
    found.founding = decoded->founding;
    found.access = decoded->access;
    found.creations = decoded->creations;
    found.age_pauses = decoded->age_pauses;
    for (const catalogue::Member& member : decoded->members) {
      if (member.state != catalogue::State::kRemoved) found.members.push_back(member.node);
    }
  }
  for (const client::GroupState& group : found.node.groups) {
    if (!group.deleted && group.group.value() < found.numbers) found.groups.push_back(group.group);
  }
  return found;
}

/// Returns nothing if the node is silent, or behind `members`.
admin::Task<std::optional<Survey>> ask_voter(Endpoint& at, const client::MembersOutcome& members,
                                             NodeId node, bool is_bare) {
  admin::Cluster& cluster = at.cluster();
  client::GroupSelection groups;
  if (is_bare) groups = client::GroupSelection::none();
  client::NodeStatus status = co_await cluster.status(node, node_timeout_ms(cluster), groups);
  if (status.code != Errc::kWrongCluster && status.code != Errc::kUnreachable &&
      is_refused(status.code))
    at.check(status.code);
  if (!status.reachable || !status.takes_part || status.members_revision < members.revision)
    co_return std::nullopt;
  Survey found =
      survey_of(std::string(cluster.client().cluster_name()), members, std::move(status));
  if (is_bare) co_return found;
  const auto is_placed = [](const client::GroupState& row) { return row.placed || row.elsewhere; };
  if (std::ranges::any_of(found.node.groups, is_placed)) {
    const client::NodeStatus placement = co_await cluster.reports(node);
    if (!placement.reachable) co_return std::nullopt;
    for (const GroupReport& report : placement.reports) found.holders[report.group] = report.voters;
  }
  // A node makes new groups a moment after it has heard of them.
  if (std::max<std::size_t>(found.node.groups.size(), found.node.listed_below) >= found.numbers)
    co_return found;
  // Or the user may see only some of them.
  const client::NodeStatus figures = co_await cluster.figures(node, node_timeout_ms(cluster));
  if (figures.code == Errc::kForbidden) co_return found;
  co_return std::nullopt;
}

admin::Task<Survey> ask_voters(Endpoint& at, bool is_bare) {
  admin::Cluster& cluster = at.cluster();
  admin::Retry retry(cluster);
  do {
    // This finds the leader of group 0. Another node may not know the newest groups.
    const client::LogEndOutcome end = co_await cluster.log_end(GroupId(0));
    if (end.code != Errc::kForbidden) at.check(end.code);
    // A question for any name goes to that leader too, and needs no right on its group.
    client::MembersOptions question;
    if (end.code == Errc::kForbidden) question.name = "backup";
    client::MembersOutcome members = co_await cluster.members(question);
    at.check(members.code);
    if (!is_bare) {
      auto names = co_await admin::all_names(cluster, members);
      if (!names) at.fail(names.error().code);
      members.names = std::move(*names);
    }
    at.note_answer();
    for (const NodeId node : admin::voters_in(members)) {
      std::optional<Survey> found = co_await ask_voter(at, members, node, is_bare);
      if (found) co_return std::move(*found);
    }
  } while (co_await retry.again());
  at.fail(Errc::kUnreachable);
}

}  // namespace

const client::GroupState* Survey::row_of(GroupId group) const {
  return client::row_of(node, group);
}

const std::vector<NodeId>& Survey::voters_of(GroupId group) const {
  const auto placed = holders.find(group);
  return placed != holders.end() ? placed->second : voters;
}

Survey survey(Endpoint& at) { return at.run(ask_voters(at, /*is_bare=*/false)); }

Survey bare_survey(Endpoint& at) { return at.run(ask_voters(at, /*is_bare=*/true)); }

std::vector<client::NodeStatus> statuses_of(Endpoint& at, const std::vector<NodeId>& nodes,
                                            const client::GroupSelection& groups) {
  std::vector<admin::Task<client::NodeStatus>> questions;
  questions.reserve(nodes.size());
  for (const NodeId node : nodes)
    questions.push_back(at.cluster().status(node, node_timeout_ms(at.cluster()), groups));
  std::vector<client::NodeStatus> answers = at.run(admin::when_all(std::move(questions)));
  std::erase_if(answers, [](const client::NodeStatus& node) { return !node.reachable; });
  return answers;
}

std::map<GroupId, bool> fsync_demands(Endpoint& at, const Survey& survey) {
  std::map<GroupId, bool> found;
  std::vector<NodeId> leaders;
  std::set<NodeId> asked{kNoNode, survey.node.node};
  std::vector<GroupId> doubtful;
  client::NodeStatus own;
  for (const client::GroupState& group : survey.node.groups) {
    if (group.deleted) continue;
    // A copy that rests knows all that is committed.
    if (group.at_rest && !group.elsewhere && survey.groups.size() > kFewGroupsMax) {
      found.emplace_hint(found.end(), group.group, group.demands_always);
      continue;
    }
    doubtful.push_back(group.group);
    own.groups.push_back(group);
    if (asked.insert(group.leader).second) leaders.push_back(group.leader);
  }
  std::vector<client::NodeStatus> nodes =
      statuses_of(at, leaders, client::GroupSelection::named(std::move(doubtful)));
  nodes.insert(nodes.begin(), std::move(own));
  for (const client::GroupState& group : client::merge_groups(nodes)) {
    if (!group.elsewhere) found[group.group] = group.demands_always;
  }
  return found;
}

void require_all_groups(Endpoint& at, const Survey& survey) {
  Errc code = Errc::kOk;
  for (const NodeId node : survey.voters) {
    code = at.run(at.cluster().figures(node)).code;
    if (code == Errc::kOk) return;
    if (code == Errc::kForbidden)
      throw Failure(at.option() +
                    ": this needs the rights status and read on all groups; or name the groups");
  }
  at.check(code);
}

}  // namespace sluice::tools::backup
