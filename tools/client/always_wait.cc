#include "tools/client/always_wait.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <set>
#include <string>

#include "tools/cli/errors.h"
#include "tools/client/answers.h"
#include "tools/client/members.h"
#include "tools/client/participation.h"

namespace sluice::tools {
namespace {

void check_still_always(Link& link, const std::vector<client::NodeStatus>& nodes,
                        client::MembersOutcome& members) {
  const auto is_newer = [&](const auto& node) { return node.members_revision > members.revision; };
  if (std::ranges::none_of(nodes, is_newer)) return;
  const client::MembersOutcome now = ask_members(link);
  if (now.revision <= members.revision) return;
  if (fsync_in(now.settings) != kFsyncAlways)
    throw Failure("another command has changed fsync meanwhile: 'sluice config list' shows it");
  members = now;
}

}  // namespace

std::vector<GroupId> groups_without_demand(const std::vector<client::NodeStatus>& nodes,
                                           const client::MembersOutcome& members) {
  // Nodes can also have groups of their option --groups that the answer did not count.
  std::set<GroupId> others;
  std::uint32_t listed_below = 0;
  for (const client::NodeStatus& node : nodes) {
    listed_below = std::max(listed_below, node.listed_below);
    for (const client::GroupState& row : node.groups) others.insert(row.group);
  }
  for (std::uint32_t id = listed_below; id < members.groups; ++id) others.emplace(id);
  for (const client::NodeStatus& node : nodes) {
    const bool is_current = node.members_revision >= members.revision;
    std::erase_if(others, [&](GroupId id) {
      const client::GroupState* const row = client::row_of(node, id);
      return client::knows_as_deleted(node, id) ||
             (is_current && row != nullptr && (is_leader(*row) || is_dormant(*row)) &&
              row->always_by_cluster);
    });
  }
  return {others.begin(), others.end()};
}

void wait_until_always(Link& link, client::MembersOutcome members) {
  constexpr std::uint64_t kReportMs = 1'000;
  admin::Cluster& cluster = link.cluster();
  admin::Retry retry(cluster, link.options().patience_ms);
  std::size_t fewest = ~std::size_t{0};
  std::string waiting = "groups", said;
  std::uint64_t said_ms = cluster.now_ms();
  try {
    do {
      // A node that hangs must not use up the time.
      const AllNodes all = ask_after_failure(link, client::GroupSelection{});
      const std::vector<GroupId> missing = groups_without_demand(all.nodes, members);
      if (missing.empty()) return;
      if (missing.size() < fewest) retry.renew();
      fewest = std::min(fewest, missing.size());
      waiting = groups_text(missing);
      if (retry.is_over()) break;
      check_still_always(link, all.nodes, members);
      if (cluster.now_ms() - said_ms >= kReportMs && waiting != said) {
        fmt::print(stderr, "waiting for {}\n", said = waiting);
        said_ms = cluster.now_ms();
      }
    } while (link.run(retry.again()));
  } catch (const Stopped&) {  // NOLINT(bugprone-empty-catch): the same advice holds after a signal
  }
  throw Failure(fmt::format(
      "fsync=always is set, but {} may still have acknowledged entries only in memory: no leader "
      "with a majority has confirmed it. 'sluice health' says why. The change goes on by itself; "
      "repeat this command to check it",
      waiting));
}

}  // namespace sluice::tools
