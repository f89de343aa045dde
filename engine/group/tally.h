// The totals of a shard's resting groups, so that figures and a brief status visit only the others.
//
// A group is either *tallied* or *open*. Whatever wakes it, or makes it dirty, opens it. It is
// tallied again when it rests, and nothing is wrong with it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "engine/group/group.h"

namespace sluice::group {

/// How much a group deserves the attention of an operator, as one node sees it. The worst is first.
enum class Trouble : std::uint8_t {
  kUnserved,  // it has no leader, and does not rest
  kImpaired,  // a copy lags or is unproven, or its retention waits for a consumer
  kBusy,
  kNone,
};
[[nodiscard]] Trouble trouble_of(const Group& group);

class Tally {
 public:
  struct Totals {
    std::uint64_t groups = 0, led = 0, dormant = 0;
    std::uint64_t demanding = 0;  // the fsync policy `always`
    std::uint64_t bytes = 0;
  };
  using Sizes = std::vector<std::pair<std::uint64_t, const Group*>>;

  /// For a new group.
  void add(Group& group) { open_.push_back(&group); }
  /// Call it whenever a group may change.
  void open(Group& group) {
    if (group.tallied.counts) [[unlikely]]
      take_out(group);
  }
  /// Once per tick. It keeps the list of open groups short, so that no review() takes long.
  void tick();
  /// Call it before the functions below. It also opens the next few of `all`, so that a change
  /// that has woken nothing shows sooner or later, and at once in a small shard.
  void review(std::span<const std::unique_ptr<Group>> all);
  /// See Groups::mark_leaving().
  void let_groups_go(std::span<Group* const> leaving);

  /// In no order.
  [[nodiscard]] std::span<Group* const> open_groups() const { return open_; }
  /// Of the tallied groups.
  [[nodiscard]] const Totals& totals() const { return totals_; }
  /// Returns some of the largest logs among them.
  [[nodiscard]] Sizes largest() const;

 private:
  void take_out(Group& group);
  /// Tries so many open groups, in turn.
  void settle(std::size_t count);
  void put_in(Group& group);

  std::vector<Group*> open_;
  std::size_t next_open_ = 0, next_reviewed_ = 0;
  Totals totals_;
  Sizes largest_;  // as they were when they were last tallied
};

}  // namespace sluice::group
