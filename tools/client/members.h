// Asks a cluster for its members, or changes them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/statuses.h"
#include "tools/client/loop.h"
#include "wire/group_names.h"

namespace sluice::tools {

/// Waits for the answer. Throws Failure if it is not kOk, and UsageError as ClientLoop does.
[[nodiscard]] client::MembersOutcome ask_members(const ClusterOptions& cluster,
                                                 const client::MembersOptions& options);

struct AllNodes {
  /// In the order of --cluster, then the other members by number. Nodes that cannot be reached are
  /// in it too.
  std::vector<client::NodeStatus> nodes;
  /// Who belongs to the cluster. Empty: no node knows it now.
  std::vector<client::Member> members;
  /// As ClientLoop::refusal().
  std::string refusal;
  /// As the node knows them that told the members.
  GroupNames names{};

  [[nodiscard]] bool reachable() const;  // at least one of them
};

/// The status of the nodes in --cluster and, if one of them answers, of all other members. A node
/// that refuses a connection, or takes no part, may do so for a moment only: it is asked again for
/// up to two seconds. If all are silent, it waits until the time-out. `with_figures`: nodes that
/// repair their logs are also asked for their figures. If groups are placed, the answers also have
/// the reports and the size of the disk.
[[nodiscard]] AllNodes ask_all_nodes(const ClusterOptions& cluster, bool with_figures = false);
/// The same to word an error. It does not wait for a long time-out a second time.
[[nodiscard]] AllNodes ask_after_failure(ClusterOptions cluster);

using client::unsettled_groups;

/// For a change that must not be made twice if it has to be asked again.
[[nodiscard]] std::uint64_t random_token();

/// Says for which placed groups wait_for_groups() waits while they have no leader. Only a removal
/// changes such a group, and wait_until_empty() knows whether it does.
enum class Leaderless : std::uint8_t { kNewOnes, kAll };

/// Waits until every group has the members of `revision`. Calls `report` with a line about what is
/// missing when that changes, at most once a second. Returns false if a signal ended it. Throws
/// Failure if nothing moves for ClusterOptions::patience_ms, as while a node is down.
[[nodiscard]] bool wait_for_groups(const ClusterOptions& cluster,
                                   const client::MembersOutcome& members,
                                   const std::function<void(const std::string&)>& report,
                                   Leaderless awaited = Leaderless::kNewOnes);

}  // namespace sluice::tools
