// Which fsync policy decides what an acknowledgement is worth, for each group and for the cluster.
// Policies are values of ClusterSetting::kFsync, so the highest one is the weakest.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"

namespace sluice::tools {

struct GroupPolicy {
  enum class Source : std::uint8_t {
    kNodes,    // the weakest of the voters that answer
    kCluster,  // the cluster's setting makes the group demand `always`
    kGroup,    // it has a demand of its own
  };
  std::uint64_t policy = kFsyncAlways;
  Source source{};

  [[nodiscard]] std::string_view source_name() const;
};

class FsyncPolicies {
 public:
  /// Without `members`, each node counts as a voter.
  FsyncPolicies(const std::vector<client::NodeStatus>& nodes,
                const std::vector<client::Member>& members);

  /// Returns nullptr if the group is deleted, or if none of its voters answers.
  [[nodiscard]] const GroupPolicy* of(GroupId group) const;
  /// Returns the weakest policy of any group.
  [[nodiscard]] std::optional<std::uint64_t> weakest() const;
  [[nodiscard]] bool has_demands() const;

  /// Returns a line with the weakest policy and its groups. Empty: all nodes and groups are alike.
  [[nodiscard]] std::string summary() const;
  /// Returns a line with the policy of each node, and the way out. Empty: the nodes are alike.
  [[nodiscard]] std::string mix() const;

 private:
  [[nodiscard]] std::vector<GroupId> groups_with(std::uint64_t policy) const;

  std::map<NodeId, std::uint64_t> nodes_;  // the members that answer
  std::map<GroupId, GroupPolicy> groups_;
};

/// Returns nothing if the node does not answer. A policy of a later version promises nothing.
[[nodiscard]] std::optional<std::uint64_t> policy_of(const client::NodeStatus& node);
/// "always", "interval=10ms" or "never".
[[nodiscard]] std::string policy_text(std::uint64_t policy);

}  // namespace sluice::tools
