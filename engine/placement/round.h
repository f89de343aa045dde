// One round of the planner: from nodes and reports to the next moves (README.md, "The planner").
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "engine/placement/crowding.h"
#include "engine/placement/full_nodes.h"
#include "engine/placement/move.h"
#include "engine/placement/standing.h"

namespace sluice::placement {

inline constexpr std::uint32_t kMovesPerNodeMax = 64;
inline constexpr std::uint64_t kMoveBytesPerNodeMax = 1u << 30;  // a single move may be larger

struct Plan {
  std::vector<Move> orders;
  std::size_t postponed = 0;     // moves that wait for other moves; it does not count all
  std::vector<GroupId> blocked;  // they have to leave a node, and no other one can take them
  /// The search for swaps has run out of time before this group.
  std::optional<GroupId> unsearched;
};

/// A postponed move counts as made for the rest of the round. So a busy node is never passed over
/// for a worse one, from which the group would have to move again.
class Round {
 public:
  /// `nodes`: at most 64, ascending. The search for swaps begins at `search_from`.
  explicit Round(const std::vector<Node>& nodes, GroupId search_from = {});

  /// The groups come in order. `failed`: a newcomer that the group is to give up, or kNoNode.
  void add(const GroupReport& report, NodeId failed = kNoNode);
  /// So many bytes of the node's disk will become free, even if no further group leaves.
  void expect_freed(NodeId node, std::uint64_t bytes);
  /// Call it once, after all reports.
  [[nodiscard]] Plan finish();

 private:
  using Set = std::uint64_t;  // bit i stands for hosts_[i]
  enum Measure : std::uint8_t { kBytes, kCount };
  using Amounts = std::array<double, 2>;  // by Measure
  static constexpr int kAnyNeighbours = std::numeric_limits<int>::max();

  struct Host {
    NodeId id{};
    Set zone = 0;
    double disk_bytes = 0;
    Amounts weight{};               // of the groups whose wish names it
    std::uint64_t limit_bytes = 0;  // kTargetPercentMax of its disk
    std::uint64_t used_bytes = 0, held_bytes = 0, incoming_bytes = 0, outgoing_bytes = 0;
    std::uint32_t moves = 0;  // that it sends or receives
    std::uint64_t move_bytes = 0;
    std::vector<std::uint32_t> items{};  // positions in items_
    std::size_t next_item = 0;           // where the next search begins

    [[nodiscard]] double load(Measure by, double more = 0) const {
      return (weight[by] + more) / disk_bytes;
    }
    [[nodiscard]] bool has_room(std::uint64_t bytes) const;
    [[nodiscard]] bool is_busy(std::uint64_t bytes) const;
  };
  /// A placed group.
  struct Item {
    GroupId group{};
    LogStamp stamp{};
    std::uint64_t bytes = 0;
    Amounts weight{};
    Set wish = 0, voters = 0, leader = 0, failed = 0;
    int removed = 0;  // nodes of its wish that are no members any more
    bool is_pinned = false, is_led = false, is_moving = false;
  };
  struct Choice {
    Item* item = nullptr;
    std::size_t to = 0;
  };

  static constexpr Set only(std::size_t host) { return Set{1} << host; }
  template <class Visit>
  static void each_of(Set set, Visit&& visit) {
    for (; set != 0; set &= set - 1) visit(static_cast<std::size_t>(std::countr_zero(set)));
  }

  [[nodiscard]] Set set_of(std::span<const NodeId> nodes) const;
  [[nodiscard]] int neighbours(std::size_t host, Set others) const;
  [[nodiscard]] Set targets_for(const Item& item, Set staying, int neighbours_max) const;
  [[nodiscard]] Set successors_of(const Item& item, std::size_t from) const;
  [[nodiscard]] std::optional<std::size_t> best_of(Set targets, const Item& item,
                                                   Set staying) const;
  [[nodiscard]] double crowd_at(const Item& item, std::size_t host) const;
  [[nodiscard]] double cost_at(const Item& item, std::size_t host) const;
  [[nodiscard]] bool is_free_to_move(const Item& item) const;
  [[nodiscard]] bool is_complete() const;

  void weigh();
  void replace_leaving_nodes();
  void replace_in(Item& item);
  void leave_full_nodes();
  void spread_over_zones(Item& item);
  void move(Item& item, Set wish, Reason reason, bool may_start);
  [[nodiscard]] Set workers_for(const Item& item, Set wish) const;
  [[nodiscard]] Set busy_among(Set hosts, std::uint64_t bytes) const;
  [[nodiscard]] bool relies_on_postponed(Set sources, Set targets) const;
  void postpone(Item& item, Set wish);
  void assume(Item& item, Set wish);
  void order(Item& item, Set wish, Reason reason);
  void count_move(Set hosts, std::uint64_t bytes);

  // These are in round_balance.cc.
  void find_levels();
  [[nodiscard]] bool keeps_bytes_even(std::size_t host, double more_bytes) const;
  void balance(Measure by);
  [[nodiscard]] Set takers_of(const Item& item, std::size_t from, Set emptier, Measure by) const;
  [[nodiscard]] Choice choose_from(std::size_t from, Measure by);
  void spread_neighbours();
  void swap_away(Item& item, std::size_t from, std::size_t& visits);
  [[nodiscard]] Item* partner_for(const Item& item, std::size_t from, std::size_t to);

  std::vector<Host> hosts_;
  std::vector<Item> items_;
  Set fit_ = 0, up_ = 0, full_ = 0;
  Set emptier_later_ = 0, fuller_later_ = 0;  // postponed moves take groups from them, or to them
  std::uint32_t unheard_ = 0;                 // groups whose size and nodes are not known
  double usual_disk_bytes_ = 0;
  Amounts mean_{};     // the load of the hosts that take groups
  Amounts level_{};    // hosts up to this load are equally good targets
  double margin_ = 0;  // the part of the mean by which it may be off
  GroupId search_from_;
  Crowding crowding_;
  Plan plan_;
};

}  // namespace sluice::placement
