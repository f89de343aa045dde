// A cluster in arithmetic: groups copy at a fixed rate, and the planner runs once a second. Each
// step checks the limits of the planner.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <sstream>
#include <string>
#include <vector>

#include "engine/catalogue/first_voters.h"
#include "engine/placement/planner.h"
#include "engine/placement/round.h"

namespace sluice::placement {

inline constexpr std::uint64_t kMiB = 1u << 20, kGiB = 1u << 30;

class PlannedCluster : public ::testing::Test {
 protected:
  using Ids = std::vector<NodeId>;
  struct Machine : Node {
    bool is_removed = false;
    std::uint64_t foreign_bytes = 0;
    std::uint64_t used_bytes_min = 0;  // the space of dropped copies is not free yet
  };

  static Ids ids(std::initializer_list<std::uint32_t> numbers) {
    return Ids(numbers.begin(), numbers.end());
  }
  static bool has(const Ids& nodes, NodeId id) { return std::ranges::count(nodes, id) != 0; }

  /// Each character is the zone of a new node; '-' is none.
  void add_nodes(const std::string& zones, std::uint64_t disk_bytes = 100 * kGiB) {
    for (const char zone : zones) {
      nodes_.push_back({{.id = NodeId(static_cast<std::uint32_t>(nodes_.size() + 1)),
                         .zone = std::string(zone != '-', zone),
                         .disk_bytes = disk_bytes}});
    }
  }
  Machine& node(std::uint32_t number) { return nodes_.at(number - 1); }

  void add_groups(int count, std::uint64_t bytes, const Ids& voters) {
    for (int i = 0; i < count; ++i) {
      groups_.push_back({.group = GroupId(static_cast<std::uint32_t>(groups_.size() + 1)),
                         .stamp = {Term(1), Index(1)},
                         .leader = voters[groups_.size() % voters.size()],
                         .voters = voters,
                         .wish = voters,
                         .size_bytes = bytes});
    }
  }

  /// Creates groups as the catalogue does, on the nodes that are up and filled.
  void create_groups(std::size_t count, std::uint64_t bytes) {
    catalogue::GroupRange range{.first = {}, .voters = {}, .replicas = 3};
    for (const Node& each : members()) {
      if (!each.is_fit || !each.is_up) continue;
      range.voters.push_back(each.id);
      range.zones.push_back(static_cast<std::uint8_t>(
          each.zone.empty() ? each.id.value() : 100u + static_cast<std::uint8_t>(each.zone[0])));
    }
    for (std::size_t i = 0; i < count; ++i) {
      const GroupId id(static_cast<std::uint32_t>(groups_.size() + 1));
      add_groups(1, bytes, catalogue::spread_voters(range, id));
    }
  }

  /// For a node that is down, other voters take over.
  void kill(std::uint32_t number) {
    node(number).is_up = false;
    for (GroupReport& group : groups_) elect(group);
  }

  std::uint64_t bytes_on(std::uint32_t number) const { return usage()[number - 1].held; }

  /// Counts among `count` groups from the position `first` on.
  int groups_on(std::uint32_t number, std::size_t first = 0, std::size_t count = ~0u) const {
    int copies = 0;
    for (std::size_t i = first; i < std::min(first + count, groups_.size()); ++i)
      copies += has(groups_[i].voters, NodeId(number));
    return copies;
  }

  std::vector<Node> members() const {
    const std::vector<Usage> all = usage();
    std::vector<Node> living;
    for (const Machine& each : nodes_) {
      if (each.is_removed) continue;
      const std::uint64_t used =
          std::max(each.foreign_bytes + all[each.id.value() - 1].held, each.used_bytes_min);
      living.emplace_back(each).free_bytes = each.disk_bytes - std::min(used, each.disk_bytes);
    }
    return living;
  }

  Plan one_round() const {
    Round round(members());
    for (const GroupReport& group : groups_) round.add(group);
    return round.finish();
  }

  /// A second passes for the planner alone.
  std::vector<Move> next_orders() {
    now_ns_ += Planner::kPauseNs;
    if (!planner_.is_due(now_ns_)) return {};
    return planner_.plan(now_ns_, members(), [this](const Planner::Visit& visit) {
      for (const GroupReport& group : groups_) visit(group);
    });
  }

  void follow(const MoveOrder& order) {
    GroupReport& group = groups_.at(order.group.value() - 1);
    if (group.stamp != order.based_on) return;
    EXPECT_EQ(order.voters.size(), group.wish.size());
    EXPECT_EQ(order.pinned, group.pinned);
    for (const NodeId id : order.voters) {
      if (has(group.voters, id) || has(group.wish, id)) continue;
      EXPECT_TRUE(node(id.value()).is_fit && node(id.value()).is_up);
      moved_bytes_ += group.size_bytes;
      ++moved_copies_;
      targets_.push_back(id);
    }
    group.wish = order.voters;
    group.stamp.index = group.stamp.index.next();
    group.move = MoveState::kCopying;
    group.bytes_left = group.size_bytes;
  }

  /// Returns true if a group moves.
  bool step() {
    for (GroupReport& group : groups_) advance(group);
    for (const Move& move : next_orders()) {
      follow(move);
      if (last_moves_.size() == 8) last_moves_.erase(last_moves_.begin());
      last_moves_.push_back(move);
    }
    check_targets();
    return std::ranges::any_of(groups_, [](const auto& one) { return one.voters != one.wish; });
  }

  /// Runs until nothing moves. Returns the bytes that were ordered since the last call.
  std::uint64_t settle() {
    int calm = 0;
    for (int steps = 0; calm < 5 && steps < 1000; ++steps) calm = step() ? 0 : calm + 1;
    EXPECT_EQ(calm, 5) << "the moves do not end\n" << describe(last_moves_);
    return std::exchange(moved_bytes_, 0);
  }

  /// For the message of a failure.
  std::string describe(const std::vector<Move>& moves) const {
    std::ostringstream text;
    for (const Machine& each : nodes_) {
      const std::uint32_t number = each.id.value();
      text << "node " << number << each.zone << ": " << groups_on(number) << " groups, "
           << bytes_on(number) / kMiB << " + " << each.foreign_bytes / kMiB << " of "
           << each.disk_bytes / kMiB << " MiB\n";
    }
    for (const Move& move : moves) {
      text << "group " << move.group.value() << " from";
      for (const NodeId id : move.former) text << ' ' << id.value();
      text << " to";
      for (const NodeId id : move.voters) text << ' ' << id.value();
      text << ": " << text_of(move.reason) << '\n';
    }
    return text.str();
  }

  std::vector<Machine> nodes_;
  std::vector<GroupReport> groups_;
  std::uint64_t now_ns_ = Planner::kOrderNs, bytes_per_step_ = 100 * kGiB;
  std::size_t moved_copies_ = 0;
  Planner planner_{0};

 private:
  struct Usage {
    std::uint64_t held = 0, incoming = 0, moves = 0;
  };

  std::vector<Usage> usage() const {
    std::vector<Usage> all(nodes_.size());
    for (const GroupReport& group : groups_) {
      for (const NodeId id : group.voters) all[id.value() - 1].held += group.size_bytes;
      if (group.move == MoveState::kNone) continue;
      for (const NodeId id : group.wish) {
        if (has(group.voters, id)) continue;
        all[id.value() - 1].incoming += group.size_bytes;
        ++all[id.value() - 1].moves;
      }
    }
    return all;
  }

  void check_targets() {
    const std::vector<Usage> all = usage();
    for (const NodeId id : std::exchange(targets_, {})) {
      const Usage& use = all[id.value() - 1];
      const Machine& target = node(id.value());
      ASSERT_LE(target.foreign_bytes + use.held + use.incoming, target.disk_bytes / 5 * 4);
      ASSERT_LE(use.moves, 64u);
      ASSERT_TRUE(use.moves == 1 || use.incoming <= kGiB);
    }
  }

  void elect(GroupReport& group) {
    if (has(group.voters, group.leader) && node(group.leader.value()).is_up) return;
    for (const NodeId id : group.voters) group.leader = node(id.value()).is_up ? id : group.leader;
  }

  void advance(GroupReport& group) {
    if (group.move == MoveState::kNone) return;
    group.move = MoveState::kCopying;
    for (const NodeId id : group.wish) {
      const Machine& target = node(id.value());
      if (has(group.voters, id)) continue;
      group.waits_for = id;
      if (target.foreign_bytes >= target.disk_bytes) group.move = MoveState::kNoSpace;
      if (!target.is_up) group.move = MoveState::kUnreachable;
      if (!target.is_fit) group.move = MoveState::kUnfit;
      if (is_stuck(group)) return;
    }
    group.bytes_left -= std::min(group.bytes_left, bytes_per_step_);
    if (group.bytes_left != 0) return;
    group.voters = group.wish;
    group.move = MoveState::kNone;
    group.stamp.index = group.stamp.index.next();
    elect(group);
  }

  std::uint64_t moved_bytes_ = 0;
  std::vector<Move> last_moves_;
  Ids targets_;  // of the orders since the last check
};

}  // namespace sluice::placement
