// The statuses of all nodes of a cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/admin/cluster.h"
#include "wire/fitness.h"
#include "wire/group_names.h"

namespace sluice::admin {

struct Survey {
  /// The nodes of client::Options::nodes in their order, then the other members by number. Nodes
  /// that cannot be reached are in it too.
  std::vector<client::NodeStatus> nodes;
  /// It is empty if no node knows the members now.
  std::vector<client::Member> members;
  /// As last_refusal().
  std::string refusal;
  GroupNames names{};

  /// True if at least one node has answered.
  [[nodiscard]] bool reachable() const;
  /// True if the nodes have rows for only some groups. These are the same on all of them.
  [[nodiscard]] bool is_selected() const;
};

enum class Detail : std::uint8_t { kStatus, kFigures };

/// Asks the listed nodes and, if one of them answers, all other members. A node that refuses a
/// connection, or takes no part, may do so for a moment only: it is asked again for up to two
/// seconds. If all are silent, it waits until the time-out (0: that of the cluster). If groups are
/// placed, the answers also have the reports and the size of the disk.
Task<Survey> survey(Cluster& cluster, Detail detail = Detail::kStatus,
                    std::uint32_t timeout_ms = 0);
/// The same for some groups. A brief one has all groups if they are few. Otherwise it has group 0,
/// and up to 8,192 groups that are troubled or busy on some node.
Task<Survey> survey(Cluster& cluster, Detail detail, std::uint32_t timeout_ms,
                    const client::GroupSelection& groups);
inline Task<Survey> brief_survey(Cluster& cluster, Detail detail = Detail::kStatus,
                                 std::uint32_t timeout_ms = 0) {
  return survey(cluster, detail, timeout_ms, client::GroupSelection::brief());
}

/// Asks each address of client::Options::nodes once. The statuses are in that order.
Task<std::vector<client::NodeStatus>> ask_listed(Cluster& cluster, std::uint32_t timeout_ms = 0);
Task<std::vector<client::NodeStatus>> ask_listed(Cluster& cluster, std::uint32_t timeout_ms,
                                                 const client::GroupSelection& groups);

/// Returns what to ask after these brief answers, so that all nodes tell of the same groups.
/// Nothing: they have told of all groups. `few` is as in the first question.
[[nodiscard]] std::optional<client::GroupSelection> common_selection(
    const std::vector<client::NodeStatus>& nodes, std::uint32_t few);

/// The client gives a node one second for its hello, so that a hung node does not hold up the
/// others. Without any answer there is nothing to hold up, so it is worth asking again. The same
/// holds for a node that says "try again", as one of a secure cluster does just after its start.
[[nodiscard]] bool may_only_be_busy(const std::vector<client::NodeStatus>& nodes);

/// Returns " (ADDRESS: why that node refused or closed a connection)" for the end of a message, or
/// "".
[[nodiscard]] std::string last_refusal(const Cluster& cluster);

/// Returns the verdict on a node, from its own answer. Without figures it sees only a full disk.
[[nodiscard]] Fitness fitness_of(const client::NodeStatus& node);

// The states below also hold for a moment after an election or a start, so survey() looks again.

/// A node that answers, but does not follow the leaders of these groups.
struct Outsider {
  const client::NodeStatus* node = nullptr;
  std::vector<GroupId> groups;
  bool is_of_all = false;  // it follows no leader at all
};

/// The other nodes refuse a node if its directory was replaced, or if its settings do not fit
/// theirs. It then calls itself a follower and knows no leader, while the others have one.
///
/// Lifetime  `nodes` must outlive the result.
[[nodiscard]] std::vector<Outsider> outsiders_of(const std::vector<client::NodeStatus>& nodes);

/// Returns the nodes that take part and answer, and that `node` has no connection to. A refusal is
/// another condition.
[[nodiscard]] std::vector<NodeId> unconnected_peers(const client::NodeStatus& node,
                                                    const std::vector<client::NodeStatus>& nodes);

/// Returns the listeners that no node serves. A standby does not count as serving. A node without
/// figures may be the one that does.
[[nodiscard]] std::vector<std::string_view> unserved_listeners(
    const std::vector<client::NodeStatus>& nodes);

/// True if a listener is starting or failing over, so that another look may find it well.
[[nodiscard]] bool listeners_may_settle(const std::vector<client::NodeStatus>& nodes);

}  // namespace sluice::admin
