// The groups that the listeners of each node serve (engine/listener/README.md). A group that some
// voter claims should be led by such a voter. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "engine/group/successor.h"
#include "wire/ids.h"

namespace sluice::group {

/// A set of groups, as rising numbers. The groups from the first number to below the second are in
/// it, those from the third to below the fourth, and so on.
using GroupBounds = std::vector<std::uint32_t>;

[[nodiscard]] GroupBounds bounds_of(std::vector<GroupId> groups);
[[nodiscard]] bool are_bounds(std::span<const std::uint32_t> numbers);

class Claims {
 public:
  /// Replaces the claim of a node, which may be this one. Precondition: are_bounds(groups).
  void set(NodeId node, GroupBounds groups);
  /// Empty: the node claims nothing.
  [[nodiscard]] const GroupBounds& of(NodeId node) const;
  [[nodiscard]] bool empty() const { return claims_.empty(); }
  /// Rises with each change.
  [[nodiscard]] std::uint64_t revision() const { return revision_; }

  [[nodiscard]] bool has(NodeId node, GroupId group) const;
  [[nodiscard]] bool has_any(GroupId group) const;
  /// True if another node claims the group, and `node` does not.
  [[nodiscard]] bool shuns(NodeId node, GroupId group) const;
  /// The same, but of a placed group only the claims of its voters count.
  [[nodiscard]] bool shuns(NodeId node, const Group& group) const;
  /// Returns `all` with only the voters that claim the group and have not expired. Nothing: there
  /// is no such voter, so any may lead.
  [[nodiscard]] std::optional<Members> claimants(GroupId group, const Members& all) const;

  /// As preferred_node() and hand_over() of successor.h, but with the claimants first.
  [[nodiscard]] NodeId preferred_node(GroupId group, const Members& all) const;
  [[nodiscard]] Result<void> hand_over(Group& group, const Members& all) const;

  /// Returns the node that should win the group's first election. Listeners claim a group only when
  /// it has a leader, so until then each voter with any claim counts as a claimant. If none has
  /// one, all do. kNoNode: they have all expired.
  [[nodiscard]] NodeId first_leader(GroupId group, const Members& all) const;

 private:
  std::map<NodeId, GroupBounds> claims_;  // none is empty
  std::uint64_t revision_ = 0;
};

}  // namespace sluice::group
