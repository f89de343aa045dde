// Which node should lead a group: while all is well, and after the node that leads it now.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "engine/group/group.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::group {

/// Who may lead the groups of a shard.
struct Members {
  NodeId self;
  std::vector<NodeId> voters;  // in ascending order, this node among them
  std::uint32_t shards = 1;
  /// The nodes whose certificates have expired, so that no new client reaches them.
  std::vector<NodeId> expired{};
  /// The other nodes that are no good leaders (Fitness::may_lead).
  std::vector<NodeId> ailing{};

  /// True if new clients reach this node, and would not reach `node`.
  [[nodiscard]] bool shuns(NodeId node) const;
};

/// Who may lead one group: of a placed one, its voters that are to stay.
class LeadersOf {
 public:
  /// `all` outlives this.
  LeadersOf(const Group& group, const Members& all);
  [[nodiscard]] const Members& operator*() const { return own_ ? *own_ : all_; }
  [[nodiscard]] const Members* operator->() const { return &**this; }

 private:
  const Members& all_;
  std::optional<Members> own_;
};

/// The node that should lead a group while all is well. All members find the same one.
///
/// Neighbours on a shard have different nodes, and so do the first groups of neighbouring shards:
/// the leaders are spread over the nodes, and over the cores of each node.
[[nodiscard]] NodeId preferred_node(GroupId group, const Members& members);

/// Begins to hand over the leadership of a group that this node leads. Of the followers that are
/// close behind the preferred node is asked, or the next one in order. So the groups of one leader
/// go to different nodes. An ailing node comes after the others. An expired node is asked last, and
/// only by another expired one.
/// Errors  as Raft::transfer_leadership(). kOverloaded: nobody follows closely.
[[nodiscard]] Result<void> hand_over(Group& group, const Members& members);

}  // namespace sluice::group
