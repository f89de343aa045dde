// When a node that has joined is ready: when every group survives the loss of a node, or when no
// move could improve that (README.md, "New nodes"). And when a node should not stop yet.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/raft/configuration.h"
#include "wire/fitness.h"
#include "wire/group_report.h"

namespace sluice::placement {

/// What a new node has to wait for. The highest of all groups counts.
enum class Prospect : std::uint8_t {
  kSettled,   // nothing
  kAwaited,   // a leader or a move that may never come, so the wait has a limit
  kUnderWay,  // a copy or a change that makes progress
};

/// True if a later node has joined at the address of this one. Its machine then ran with an empty
/// disk for a while, which may have got its votes. So it is new again.
[[nodiscard]] bool has_successor(const catalogue::Catalogue& members, NodeId node);

class ArrivalJudge {
 public:
  /// `members` outlives this. `is_automatic`: automatic membership is on.
  ArrivalJudge(const catalogue::Catalogue& members, std::function<Vitals(NodeId)> vitals,
               bool is_automatic);

  /// For a group that is everywhere, with a configuration from the log of the new node.
  [[nodiscard]] Prospect of(const raft::Configuration& group, bool is_led) const;
  /// For a placed group.
  [[nodiscard]] Prospect of(const GroupReport& report) const;
  /// True if the group would lose its quorum with `node`, and could first replace another voter.
  [[nodiscard]] bool holds_back(NodeId node, const raft::Configuration& group) const;

 private:
  using Ids = std::span<const NodeId>;

  [[nodiscard]] Prospect of(Ids voters, Ids outgoing, Ids wanted, bool may_improve) const;
  [[nodiscard]] std::size_t counting(Ids nodes) const;
  [[nodiscard]] bool is_replaced(NodeId node) const;
  [[nodiscard]] bool may_take(const catalogue::Member& member) const;

  const catalogue::Catalogue& members_;
  const std::vector<NodeId> voters_;
  const std::function<Vitals(NodeId)> vitals_;
  const bool is_automatic_;
};

}  // namespace sluice::placement
