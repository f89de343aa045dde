// What the reports say about a group or a node. Metrics and commands use the same rules.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "wire/group_report.h"

namespace sluice::placement {

/// A member that was not removed.
struct Node {
  NodeId id{};
  std::string zone{};  // empty: it shares none
  bool is_fit = true;  // it takes placed groups
  bool is_up = true;
  std::uint64_t disk_bytes = 0, free_bytes = 0;  // zeros: not known
};

[[nodiscard]] inline bool share_zone(const Node& one, const Node& other) {
  return one.id == other.id || (!one.zone.empty() && one.zone == other.zone);
}

/// True if the nodes that take placed groups are in three or more zones.
[[nodiscard]] bool has_three_zones(std::span<const Node> nodes);

/// True if the group cannot reach its wish by copying alone.
[[nodiscard]] inline bool is_stuck(const GroupReport& report) {
  return report.move == MoveState::kUnreachable || report.move == MoveState::kNoSpace ||
         report.move == MoveState::kUnfit;
}

struct Standing {
  bool lacks_majority = false;  // of its voters, or of the former ones during a joint change
  bool lacks_copies = false;    // a voter is down
  bool is_in_one_zone = false;  // one zone has a majority of its voters, and there are three zones
};

/// Judges each group by its own voters.
class GroupJudge {
 public:
  explicit GroupJudge(std::vector<Node> nodes);
  [[nodiscard]] Standing standing_of(const GroupReport& report) const;

 private:
  [[nodiscard]] const Node* find(NodeId id) const;
  [[nodiscard]] bool is_up(NodeId id, const GroupReport& report) const;
  [[nodiscard]] bool has_majority_in_one_zone(std::span<const NodeId> voters) const;

  std::vector<Node> nodes_;
  bool has_three_zones_ = false;
};

/// The placed groups of one node.
struct Share {
  void add(const GroupReport& report, NodeId node);

  std::uint64_t groups = 0, bytes = 0;  // in which it votes
  std::uint64_t moves_in = 0, moves_out = 0;
  std::uint64_t bytes_left = 0;  // of moves_in
};

}  // namespace sluice::placement
