#include "tools/bench/durability.h"

#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "engine/config.h"

namespace sluice::tools {
namespace {

/// Returns how long an acknowledged entry may be only in memory. A policy of a later version
/// promises nothing.
std::uint64_t unsynced_ns_max(const std::string& text) {
  const Result<FsyncPolicy> policy = FsyncPolicy::parse(text);
  if (!policy || policy->kind == FsyncPolicy::Kind::kNever)
    return std::numeric_limits<std::uint64_t>::max();
  return policy->kind == FsyncPolicy::Kind::kAlways ? 0 : policy->interval_ns;
}

}  // namespace

void report_fsync(BenchReport& report, const std::vector<client::NodeStatus>& nodes) {
  std::optional<std::string> weakest;
  report.fsync_by_node.clear();
  for (const client::NodeStatus& node : nodes) {
    report.fsync_by_node[node.node.value()] = node.reachable ? node.fsync_policy : "";
    if (!node.reachable) continue;
    if (!weakest || unsynced_ns_max(node.fsync_policy) > unsynced_ns_max(*weakest))
      weakest = node.fsync_policy;
  }
  if (weakest) report.fsync = *weakest;
}

}  // namespace sluice::tools
