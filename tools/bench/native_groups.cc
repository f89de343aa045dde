#include "tools/bench/native_groups.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "engine/admin/survey.h"
#include "engine/client/statuses.h"
#include "engine/session/ledger.h"
#include "tools/bench/group_use.h"
#include "tools/bench/settings.h"
#include "tools/client/link.h"
#include "tools/client/participation.h"
#include "wire/control.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

/// Returns the nodes that answer, once each of the first groups is deleted or has a leader.
Task<std::vector<client::NodeStatus>> await_leaders(admin::Cluster& cluster, std::uint32_t count,
                                                    GroupUses& uses) {
  constexpr std::uint64_t kPatienceMs = 60'000, kPauseMs = 100;
  admin::Retry retry(cluster, kPatienceMs, kPauseMs);
  do {
    admin::Survey all = co_await admin::survey(cluster);
    std::erase_if(all.nodes, [](const auto& node) { return !node.reachable; });
    std::vector<bool> is_ready(count);
    for (const client::GroupState& row : client::merge_groups(all.nodes)) {
      if (row.group.value() < count) is_ready[row.group.value()] = row.leader != kNoNode;
    }
    for (std::uint32_t number = 0; number < count; ++number) {
      const auto denies = [&](const auto& node) { return knows_as_deleted(node, GroupId(number)); };
      if (std::ranges::any_of(all.nodes, denies)) {
        uses.emplace(GroupId(number), "deleted");
        is_ready[number] = true;
      }
    }
    if (std::ranges::count(is_ready, false) == 0) co_return std::move(all.nodes);
  } while (co_await retry.again());
  throw Failure(fmt::format(
      "the cluster is not ready after {} s: each of the {} groups must exist and have a leader. "
      "With --scratch, bench creates its own groups",
      kPatienceMs / 1000, count));
}

[[noreturn]] void refuse_in_doubt(GroupId group, const std::string& why) {
  throw Failure(fmt::format("cannot tell what group {} holds: {}. --scratch needs no such check",
                            group.value(), why));
}

/// A named offsets group has no owner until a session uses it after `sluice upgrade`, and a state
/// machine has none before its first mark. Returns an empty text for an ordinary log.
Task<std::string> find_use_without_owner(admin::Cluster& cluster, const admin::GroupInfo& info,
                                         const std::vector<client::NodeStatus>& nodes) {
  const auto check = [&](Errc code) {
    if (is_unknown(code) || code == Errc::kUnreachable)
      refuse_in_doubt(info.group, admin::explain(code));
  };
  if (info.data_index != Index{}) {
    const client::ReadOptions question{.group = info.group,
                                       .from = info.data_index,
                                       .count_max = 1,
                                       .level = client::ReadLevel::kLinearizable};
    const admin::Read last = co_await cluster.read(question);
    check(last.code);
    if (!last.entries.empty() && session::Record::decode(last.entries.front().data))
      co_return kOffsetsUse;
  }
  // A state machine may run on some of the nodes only.
  for (const client::NodeStatus& node : nodes) {
    if (!node.takes_part) continue;
    const client::SnapshotOptions question{.group = info.group, .node = node.node};
    const client::SnapshotPiece piece = co_await cluster.read_snapshot(question);
    check(piece.code);
    if (piece.code == Errc::kOk || piece.code == Errc::kTrimmed || piece.code == Errc::kDamaged)
      co_return kStateMachineUse;
  }
  co_return std::string();
}

Task<std::string> use_in_words(admin::Cluster& cluster, const GroupUse& use,
                               const std::vector<client::NodeStatus>& nodes) {
  if (!use.info) refuse_in_doubt(use.group, use.info.error().message);
  if (std::string claim = use.claim(); !claim.empty()) co_return claim;
  if (!use.info->knows_owner) refuse_in_doubt(use.group, "its leader runs version 0.5.0");
  if (use.scratch_run()) co_return "in use as scratch";
  co_return co_await find_use_without_owner(cluster, *use.info, nodes);
}

GroupUses find_first_uses(const ClusterOptions& options, std::uint32_t count,
                          const std::function<GroupUses()>& kafka_uses) {
  Link link(without_load(options));
  admin::Cluster& cluster = link.cluster();
  GroupUses found;
  const auto nodes = link.run(await_leaders(cluster, count, found));
  std::vector<GroupId> groups;
  for (std::uint32_t number = 0; number < count; ++number)
    if (!found.contains(GroupId(number))) groups.emplace_back(number);
  const std::vector<GroupUse> uses = link.run(find_uses(cluster, groups));
  const auto ask = [&](std::size_t i) { return use_in_words(cluster, uses[i], nodes); };
  const auto words = link.run(admin::when_each(uses.size(), kGroupsAtOnceMax, ask));
  for (std::size_t i = 0; i < uses.size(); ++i) {
    const GroupUse& use = uses[i];
    if (!words[i].empty()) found.emplace(use.group, words[i]);
    const bool points_to_kafka = use.group == GroupId(0) && use.admin_mark >= kAdminMarkMin &&
                                 use.info->config.owner.kind != GroupOwner::Kind::kListener;
    if (points_to_kafka && count > 1) found.merge(kafka_uses());
  }
  return found;
}

}  // namespace

std::vector<GroupId> native_groups(const ClusterOptions& cluster, std::uint32_t count,
                                   const std::function<GroupUses()>& kafka_uses) {
  const GroupUses uses = find_first_uses(cluster, count, kafka_uses);
  std::vector<GroupId> native;
  std::map<std::string, std::vector<GroupId>> skipped;
  for (std::uint32_t number = 0; number < count; ++number) {
    const auto use = uses.find(GroupId(number));
    (use == uses.end() ? native : skipped[use->second]).emplace_back(number);
  }
  for (const auto& [use, groups] : skipped) {
    fmt::print(stderr, "WARNING: bench skips {}: {}\n", groups_text(groups),
               printable(use, kNoticeBytesMax));
  }
  return native;
}

}  // namespace sluice::tools
