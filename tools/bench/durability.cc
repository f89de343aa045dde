#include "tools/bench/durability.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "engine/config.h"
#include "tools/client/fsync_policies.h"

namespace sluice::tools {
namespace {

bool all_demand_always(const std::vector<client::NodeStatus>& nodes, const BenchGroups& groups,
                       std::uint32_t count) {
  const FsyncPolicies policies(nodes, {});
  for (std::uint32_t position = 0; position < count; ++position) {
    const GroupPolicy* const policy = policies.of(groups.at(position));
    if (policy == nullptr || policy->source == GroupPolicy::Source::kNodes) return false;
  }
  return true;
}

/// Returns nothing if no node has answered.
std::optional<std::uint64_t> weakest_of(const std::vector<client::NodeStatus>& nodes) {
  std::optional<std::uint64_t> weakest;
  for (const client::NodeStatus& node : nodes) weakest = std::max(weakest, policy_of(node));
  return weakest;
}

}  // namespace

void report_fsync(BenchReport& report, const std::vector<client::NodeStatus>& nodes,
                  const BenchGroups& groups) {
  report.groups_demand_always = all_demand_always(nodes, groups, report.groups);
  report.fsync = policy_text(report.groups_demand_always ? kFsyncAlways
                                                         : weakest_of(nodes).value_or(kFsyncNever));
  for (const client::NodeStatus& node : nodes) {
    std::string& text = report.fsync_by_node[node.node.value()];
    if (const auto policy = policy_of(node)) text = policy_text(*policy);
  }
}

void weaken_fsync(BenchReport& report, const std::vector<client::NodeStatus>& nodes,
                  const BenchGroups& groups) {
  const Result<FsyncPolicy> reported = FsyncPolicy::parse(report.fsync);
  if (reported && weakest_of(nodes) > reported->to_setting()) report_fsync(report, nodes, groups);
}

}  // namespace sluice::tools
