// Asks all nodes of a cluster for their figures, again and again. It needs no leader: each node
// names its peers.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tools/client/link.h"
#include "tools/monitor/overview.h"

namespace sluice::tools {

class ClusterWatch {
 public:
  /// Throws as Link does. Its calls throw Stopped after a signal.
  explicit ClusterWatch(const ClusterOptions& cluster) : link_(cluster) {}

  /// Rates and latencies are those since the last call. No nodes: none has ever answered.
  [[nodiscard]] Overview look();
  /// Asks the nodes that answered the last look() for their groups. Returns group_rows_json().
  /// Beyond 65,536 groups it has only troubled and busy ones.
  [[nodiscard]] std::string group_rows();
  [[nodiscard]] Link& link() { return link_; }

 private:
  Task<> ask_address(std::size_t address);
  Task<> ask_node(NodeId node);
  /// Asks the node itself and the nodes that it names, unless this look has asked them.
  Task<> ask_named_by(client::NodeStatus status);
  void ask_for_names();

  Link link_;
  Readings readings_;
  GroupNames group_names_;  // of the last answer
  std::set<NodeId> named_;  // by the answers of the last look that had any
};

/// `sluice status --watch`: prints an overview each `interval_ms`, until a signal comes.
void watch_cluster(const ClusterOptions& cluster, std::uint32_t interval_ms, bool json);

}  // namespace sluice::tools
