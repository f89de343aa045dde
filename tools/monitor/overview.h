// What the status page and `sluice status --watch` show, from two readings of each node's figures.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/placement/standing.h"
#include "tools/client/tolerance.h"
#include "wire/group_names.h"

namespace sluice::tools {

using Readings = std::map<NodeId, client::NodeStatus>;

struct NodeOverview {
  NodeId node;
  std::string address, program;
  std::string state;      // "ok", or what is wrong
  bool measured = false;  // false: at most the lag is known
  std::uint64_t leads = 0, clients = 0, disk_free_bytes = 0, disk_bytes = 0, log_bytes = 0;
  std::uint64_t base_bytes = 0;                  // of the compacted logs
  std::uint64_t lag_entries = 0, lag_bytes = 0;  // as the leaders see it
  double lag_seconds = 0;
  bool lag_is_known = false;  // false: it would be 0, but the leader of a group is missing
  // Between the two readings. Empty: nothing was measured.
  std::optional<double> entries_per_s, written_bytes_per_s, read_bytes_per_s, refusals_per_s;
  std::optional<double> commit_p50_ms, commit_p99_ms, disk_p99_ms;
  std::vector<ListenerReport> listeners;
  placement::Share share;
  bool is_drained = false;
  std::optional<std::uint64_t> fsync;  // the weakest policy that applies to one of its groups
};

struct Overview {
  std::string cluster;
  std::uint64_t time_ms = 0;  // since 1970
  std::uint64_t groups = 0, groups_led = 0;
  std::optional<double> commit_p50_ms, commit_p99_ms;  // of all leaders
  std::vector<NodeOverview> nodes;

  /// "healthy"; "degraded": a node is not well; "unavailable": a group takes no appends, or the
  /// clients of a listener are not served.
  std::string_view health = "unavailable";
  std::vector<std::string> listener_problems;
  std::uint64_t groups_placed = 0;
  std::vector<std::string> placement_problems;
  Tolerances tolerances;
  std::vector<std::string> weaknesses;  // of the tolerances
  std::optional<std::uint64_t> fsync;  // the weakest of the nodes, as ClusterSetting::kFsync has it
  GroupNames names;
};

[[nodiscard]] Overview overview_of(const Readings& before, const Readings& now);
/// One line.
[[nodiscard]] std::string overview_json(const Overview& overview);
[[nodiscard]] std::string overview_text(const Overview& overview);

}  // namespace sluice::tools
