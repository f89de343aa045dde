// The members of a group (dissertation §4).
//
// A change of voters goes through a joint configuration (§4.3): while it is in force, every
// decision needs a majority of the voters that come and one of those that go. So any set of voters
// can follow any other in one change, and no two leaders can be elected beside each other
// meanwhile.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "wire/ids.h"

namespace sluice::raft {

/// Where a group is to live (engine/placement). Raft only carries it from one configuration to the
/// next.
struct Wish {
  std::vector<NodeId> voters = {};  // ascending; empty: everywhere
  bool pinned = false;
  bool operator==(const Wish&) const = default;
};

/// Who demands that the members acknowledge only what is on their disks (durability.cc).
struct Demand {
  bool by_operator = false;  // for this group
  bool by_cluster = false;   // by its settings
  [[nodiscard]] bool any() const { return by_operator || by_cluster; }
  bool operator==(const Demand&) const = default;
};

struct Configuration {
  std::vector<NodeId> voters;         // 1 to kVotersMax
  std::vector<NodeId> outgoing = {};  // joint: the voters before the change. Else empty
  std::vector<NodeId> learners = {};  // get every entry, and do not vote (§4.2.1)
  /// Of the plan that it follows. It never falls: a leader that knows only an older plan leaves the
  /// members as they are.
  std::uint64_t revision = 0;
  std::optional<Wish> wish = {};  // nothing: the group was never placed
  Demand demand = {};

  [[nodiscard]] bool is_placed() const { return wish && !wish->voters.empty(); }
  [[nodiscard]] bool joint() const { return !outgoing.empty(); }
  [[nodiscard]] bool has_voter(NodeId node) const {
    return std::ranges::find(voters, node) != voters.end() ||
           std::ranges::find(outgoing, node) != outgoing.end();
  }
  [[nodiscard]] bool has_member(NodeId node) const {
    return has_voter(node) || std::ranges::find(learners, node) != learners.end();
  }
  bool operator==(const Configuration&) const = default;
};

/// True if every id is set and stands once among voters and learners, once among the outgoing, the
/// numbers are in bounds, and somebody votes.
[[nodiscard]] bool is_valid(const Configuration& configuration);

/// A configuration in the log: it is in force from `index` on, committed or not (§4.1).
struct ConfigurationAt {
  Index index;
  Configuration configuration;
  bool operator==(const ConfigurationAt&) const = default;
};

}  // namespace sluice::raft
