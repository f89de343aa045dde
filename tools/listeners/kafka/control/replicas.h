// Which replicas are in sync, which one should lead, and which one serves a zone. No IO, and no
// clock.
//
// A node that connects is behind in each group until a check shows it at the end of the log, or at
// the end that the check before has seen. Later it falls behind if it lacks entries that are older
// than kLagNsMax, or gives no answer for twice that time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/local/group_view.h"

namespace sluice::kafka {

class Replicas {
 public:
  static constexpr std::uint64_t kLagNsMax = 10'000'000'000;

  /// `shards`: of this node.
  explicit Replicas(std::uint32_t shards) : shards_(shards) {}

  [[nodiscard]] bool is_in_sync(NodeId node, GroupId group) const;
  /// Returns true if each of the nodes is in sync in all groups.
  [[nodiscard]] bool are_in_sync(std::span<const NodeId> nodes) const;

  /// Returns the node to which the engine gives the group while all is well
  /// (engine/shard/README.md, "Which node leads"). kNoNode: there are no voters. The lists ascend.
  [[nodiscard]] NodeId preferred_leader(GroupId group, std::span<const NodeId> voters,
                                        std::span<const NodeId> connected,
                                        std::span<const NodeId> brokers) const;

  /// The same for a placed group.
  [[nodiscard]] static NodeId preferred_in_wish(GroupId group, std::span<const NodeId> voters,
                                                std::span<const NodeId> wish,
                                                std::span<const NodeId> connected,
                                                std::span<const NodeId> brokers);

  [[nodiscard]] bool is_in_zone(NodeId node, std::string_view zone) const;
  [[nodiscard]] bool has_zone(std::string_view zone) const;
  /// Returns one of `brokers` that can serve the group's consumers as a follower, or kNoNode. It is
  /// a voter that is in sync, that no move takes away, and that runs 0.5.0 or later.
  [[nodiscard]] NodeId read_replica(const GroupView& group, std::span<const NodeId> brokers) const;

  /// Returns false if they are the same as before.
  bool set_zones(std::map<NodeId, std::string> zones);
  /// Forgets the other nodes. Returns false if there were none.
  bool keep_only(std::span<const NodeId> connected);
  /// Takes the answers of one check. They count only if a majority of the voters has answered:
  /// otherwise all of them could be behind.
  void take(const std::vector<client::NodeStatus>& answers, std::span<const NodeId> voters,
            std::uint64_t now_ns);
  /// `shards`: the most that a voter has.
  void set_shards(std::uint32_t shards) { shards_ = shards; }

 private:
  using Ends = std::map<GroupId, Index>;

  void judge(const client::NodeStatus& node, const Ends& ends, const Ends& overdue);

  std::uint32_t shards_;
  std::map<NodeId, Ends> behind_;  // each checked node, with the ends that it has yet to reach
  std::map<NodeId, std::uint64_t> answered_ns_;
  std::map<NodeId, std::string> zones_;
  Ends old_ends_;
  std::uint64_t old_ends_ns_ = 0;
};

}  // namespace sluice::kafka
