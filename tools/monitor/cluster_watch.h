// Asks all nodes of a cluster for their figures, again and again. It needs no leader: each node
// names its peers.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tools/client/loop.h"
#include "tools/monitor/overview.h"

namespace sluice::tools {

class ClusterWatch : private client::Events {
 public:
  /// Throws as ClientLoop does.
  explicit ClusterWatch(const ClusterOptions& cluster) : cluster_(cluster), loop_(cluster, *this) {}

  /// Rates and latencies are those since the last call. No nodes: none has ever answered.
  [[nodiscard]] Overview look();
  /// Asks the nodes that answered the last look() for their groups. Returns group_rows_json().
  [[nodiscard]] std::string group_rows();
  [[nodiscard]] ClientLoop& loop() { return loop_; }

 private:
  void find_nodes();
  void ask(NodeId node);
  void ask_for_names();
  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override;
  void on_members(std::uint64_t tag, const client::MembersOutcome& outcome) override;

  ClusterOptions cluster_;
  ClientLoop loop_;
  Readings readings_;
  std::vector<client::NodeStatus> with_groups_;  // of group_rows()
  GroupNames group_names_;                       // of the last answer
  std::set<NodeId> named_;                       // by the answers of the last look that had any
};

/// `sluice status --watch`: prints an overview each `interval_ms`, until a signal comes.
void watch_cluster(const ClusterOptions& cluster, std::uint32_t interval_ms, bool json);

}  // namespace sluice::tools
