#include "tools/commands/recover_lost.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <functional>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "engine/catalogue/catalogue.h"
#include "engine/recovery/recovery.h"
#include "tools/backup/group_list.h"
#include "tools/cli/usage.h"
#include "tools/client/link.h"
#include "tools/client/tolerance.h"
#include "tools/listeners/kafka/control/admin.h"
#include "tools/listeners/kafka/control/new_epoch.h"
#include "tools/listeners/kafka/control/remote_store.h"
#include "tools/listeners/kafka/control/state_group.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::tools {
namespace {

constexpr int kExitGroupsWithoutCopy = 3;
using Cuts = std::map<GroupId, Index>;  // the last index that each forced log has kept

std::vector<NodeId> lost_nodes_of(const std::vector<std::string>& texts) {
  std::set<NodeId> nodes;
  for (const std::string& text : texts) {
    const auto number = parse_number(text);
    if (!number || *number == 0 || *number > 0xFFFF'FFFF)
      throw UsageError(fmt::format("--lost: \"{}\" is not the number of a node", text));
    nodes.emplace(static_cast<std::uint32_t>(*number));
  }
  if (nodes.size() > catalogue::kLargeMembersMax)
    throw UsageError(fmt::format("--lost: name at most {} nodes", catalogue::kLargeMembersMax));
  return {nodes.begin(), nodes.end()};
}

void print_verdicts(const recovery::Recovery::Verdicts& verdicts) {
  for (const auto& [group, verdict] : verdicts) {
    if (verdict.kind == recovery::Verdict::Kind::kNoCopy) {
      fmt::print("group {0}: no copy is left. It stays unavailable; --empty {0} begins it again\n",
                 group.value());
    } else {
      fmt::print("group {}: would continue on node {} after index {}{}\n", group.value(),
                 verdict.node.value(), verdict.last.value(),
                 verdict.committed > verdict.last
                     ? fmt::format(", and lose at least {} more", verdict.committed - verdict.last)
                     : "");
    }
  }
}

struct Recovered {
  Cuts cuts;
  recovery::Recovery::Verdicts without_copy;
  std::size_t voters = 0;
};

Recovered force_groups(Link& link, const LostOptions& options) {
  const std::vector<NodeId> lost = lost_nodes_of(options.nodes);
  const std::set<GroupId> to_empty = backup::groups_of("--empty", options.empty_groups);
  Cuts cuts;
  const auto on_forced = [&cuts](GroupId group, const recovery::Verdict& verdict) {
    cuts.emplace(group, verdict.last);
    fmt::print("group {}: continues on node {} after index {}; any later entries are lost\n",
               group.value(), verdict.node.value(), verdict.last.value());
    (void)std::fflush(stdout);  // after a kill, the next run would not print it again
  };
  recovery::Recovery steps(link.cluster(), {.lost = lost,
                                            .to_empty = to_empty,
                                            .patience_ms = options.cluster.patience_ms,
                                            .on_forced = on_forced});
  const recovery::Recovery::Verdicts plan = link.must(steps.preview());
  const auto members = catalogue::decode(steps.members().catalogue);
  if (members && lost.back() > members->last_node)
    throw UsageError(fmt::format("--lost: the cluster never had a node {}", lost.back().value()));
  if (!options.is_accepted) {
    print_verdicts(plan);
    throw UsageError(
        fmt::format("nothing was changed. {} may lose acknowledged entries, and the lost nodes "
                    "never come back: confirm with --accept-data-loss",
                    counted(plan.size(), "group")));
  }
  const auto left = link.run(steps.run());
  if (!left)
    throw Failure(
        left.error().message +
        ". The recovery has not ended: stop any producers of Kafka, and run the command again");
  for (const GroupId group : to_empty) {
    if (!plan.contains(group) || plan.at(group).kind != recovery::Verdict::Kind::kNoCopy)
      fmt::print(stderr, "--empty: group {} lacks no copy, and is not emptied\n", group.value());
  }
  const auto voters = std::ranges::count(steps.members().members, client::Member::State::kVoter,
                                         &client::Member::state);
  return {cuts, *left, static_cast<std::size_t>(voters)};
}

/// A group that is deleted, or that this user may not read, is not waited for. All groups share
/// `retry`, so the time is over when none has got a leader for a while.
Task<admin::Outcome<void>> await_leader(admin::Cluster& cluster, GroupId group,
                                        admin::Retry& retry) {
  Errc code = Errc::kTimeout;
  while (!retry.is_over()) {
    code = (co_await cluster.log_end(group)).code;
    bool is_done = code == Errc::kOk || code == Errc::kForbidden;
    if (code == Errc::kUnknownGroup) is_done = co_await admin::is_missing(cluster, group);
    if (is_done) {
      retry.renew();
      co_return {};
    }
    (void)co_await retry.again();
  }
  co_return cluster.failure(group, code);
}

void await_leaders(Link& link, const std::function<bool(GroupId)>& is_awaited) {
  constexpr std::size_t kWidth = 256;
  std::vector<GroupId> groups;
  for (std::uint32_t id = link.must(admin::ask_members(link.cluster())).groups; id-- > 0;) {
    if (is_awaited(GroupId(id))) groups.emplace_back(id);
  }
  admin::Retry retry(link.cluster(), link.options().patience_ms);
  const auto begin = [&](std::size_t i) { return await_leader(link.cluster(), groups[i], retry); };
  for (const auto& outcome : link.run(admin::when_each(groups.size(), kWidth, begin)))
    checked(outcome);
}

/// Producers may already have filled the lost offsets again, so the end of a log does not tell
/// which consumers would skip records. Its cut does.
void rewind_consumers(kafka::RemoteStore& store, kafka::Cluster& cluster, const Cuts& cuts) {
  const kafka::State state = store.current();
  kafka::LogEnds ends;
  for (const auto& [log, last] : cuts) {
    const auto [topic, partition] = state.place_of(log);
    if (topic == nullptr) continue;
    std::int64_t end = kafka::offset_after(last);
    if (topic->format == kafka::TopicFormat::kNew) {
      const auto found = cluster.log_ends({{.group = log, .find_index = last.next()}}).at(0);
      cluster.check("asking for the offsets of a partition", found.code);
      end = found.counts ? static_cast<std::int64_t>(found.counts->found_count) : 0;
    }
    (void)store.submit(kafka::command::Clamp{"", {{log, end}}});
    fmt::print("Kafka: consumers of partition {} of topic {} continue at offset {} or earlier\n",
               partition, topic->name, end);
    ends[log] = end;
  }
  if (!cuts.empty()) kafka::begin_recovered_epoch(store, ends);
}

void check_kafka(const ClusterOptions& options, const Recovered& recovered) try {
  client::Options client;
  client.nodes = options.cluster;
  client.cluster_name = options.cluster_id;
  client.credentials = options.login.credentials();
  kafka::Cluster cluster(client, options.timeout_ms);
  const std::optional<GroupId> group = kafka::find_state_group(cluster);
  if (!group) return;
  kafka::RemoteStore store(cluster, *group);
  if (store.current().cluster() != cluster.name()) return;  // restored: a listener will check it
  rewind_consumers(store, cluster, recovered.cuts);
  std::set<GroupId> unchecked;
  for (const auto& [log, verdict] : recovered.without_copy) unchecked.insert(log);
  for (const std::string& line : kafka::Admin(store, cluster).adopt(/*after_loss=*/true, unchecked))
    fmt::print("Kafka: {}\n", line);
} catch (const std::runtime_error& error) {
  throw Failure(
      fmt::format("Kafka's offsets and transactions are not checked: {}. Stop its producers, and "
                  "run the command again",
                  error.what()));
}

}  // namespace

int recover_lost(const LostOptions& options) {
  Link link(options.cluster);
  const Recovered recovered = force_groups(link, options);
  print_verdicts(recovered.without_copy);
  await_leaders(link, [&](GroupId id) { return recovered.cuts.contains(id); });
  check_kafka(options.cluster, recovered);
  await_leaders(link, [&](GroupId id) { return !recovered.without_copy.contains(id); });
  fmt::print(
      "the lost nodes are removed, and {} recovered. 'sluice health' tells when all groups "
      "have their copies again\n",
      counted(recovered.cuts.size(), "group"));
  if (recovered.voters < 3)
    fmt::print("the cluster has only {}: add more with 'sluice member promote'\n",
               counted(recovered.voters, "voter"));
  warn_of_weak_services(link);
  return recovered.without_copy.empty() ? kExitOk : kExitGroupsWithoutCopy;
}

}  // namespace sluice::tools
