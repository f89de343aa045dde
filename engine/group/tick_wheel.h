// A timer wheel with the next tick of each group. A tick visits only the groups of its slot, and
// groups at rest are in none.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "engine/group/fetch_ahead.h"
#include "engine/group/group.h"

namespace sluice::group {

class TickWheel {
 public:
  static constexpr std::uint32_t kSlots = 16;

  /// The group is due after `skipped` ticks at the latest. An earlier deadline stays.
  void add(Group& group, std::uint32_t skipped) {
    skipped = std::min(skipped, kSlots - 2);  // never the slot that is being visited
    group.tick_is_owed |= skipped == 0;
    if (group.awake) {
      if (ticks_before(group) <= skipped) return;
      take_out(group);
    }
    group.awake = true;
    ++count_;
    group.tick_slot = static_cast<std::uint8_t>((next_ + skipped) % kSlots);
    group.tick_place = static_cast<std::uint32_t>(slots_[group.tick_slot].size());
    slots_[group.tick_slot].push_back(&group);
  }
  /// Takes back the group's deadline, unless some add() has asked for the very next tick.
  void spare(Group& group) {
    if (group.awake && !group.tick_is_owed) take_out(group);
  }
  void remove(Group& group) {
    if (group.awake) take_out(group);
    group.tick_is_owed = false;
  }
  [[nodiscard]] std::size_t size() const { return count_; }

  /// Takes out each group that is due, and calls visit(group), which may add groups.
  template <class Visit>
  void turn(bool are_cold, Visit&& visit) {
    const std::uint32_t slot = std::exchange(next_, (next_ + 1) % kSlots);
    std::vector<Group*>& due = slots_[slot];
    for (std::size_t i = 0; i < due.size(); ++i) {
      if (are_cold) fetch_ahead(i, due.size(), [&](std::size_t at) { return due[at]; });
      if (due[i] == nullptr) continue;
      Group& group = *due[i];
      take_out(group);
      group.tick_is_owed = false;
      visit(group);
    }
    due.clear();
  }

  /// See Groups::mark_leaving().
  void let_groups_go() {
    for (std::vector<Group*>& slot : slots_) {
      for (Group* const group : slot) {
        if (group != nullptr && group->leaves) take_out(*group);
      }
    }
  }

 private:
  /// It leaves nullptr in its slot, so the tick of that slot does not touch the group.
  void take_out(Group& group) {
    slots_[group.tick_slot][group.tick_place] = nullptr;
    group.awake = false;
    --count_;
  }
  /// 0 also for a group that still waits in the slot that is being visited.
  [[nodiscard]] std::uint32_t ticks_before(const Group& group) const {
    const std::uint32_t ticks = (group.tick_slot + kSlots - next_) % kSlots;
    return ticks == kSlots - 1 ? 0 : ticks;
  }

  std::array<std::vector<Group*>, kSlots> slots_;
  std::uint32_t next_ = 0;  // the slot of the next tick
  std::size_t count_ = 0;
};

}  // namespace sluice::group
