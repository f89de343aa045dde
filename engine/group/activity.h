// Sorts the groups of a shard into tiers, so that nothing has to touch those that nobody uses
// (README.md, "Idle groups"). shard/cursor.h moves the idle ones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "engine/group/group.h"
#include "wire/ids.h"

namespace sluice::group {

class Activity {
 public:
  /// Runs when an idle group has entered another tier, before anything else happens to it.
  std::function<void(Group&)> on_roused = [](Group&) {};

  void add(Group& group, Tier tier);
  /// See Groups::mark_leaving().
  void let_groups_go(std::span<Group* const> leaving);

  /// Call it before Raft hears of a message or a request.
  void visit(Group& group) {
    if (group.tier == Tier::kIdle) [[unlikely]]
      rouse(group);
  }
  /// A client needs the group's leader.
  void use(Group& group) {
    group.was_used = true;
    if (group.tier != Tier::kInUse) [[unlikely]]
      begin_use(group);
  }

  /// While the shard has few groups, these are all of them, in their order.
  [[nodiscard]] std::span<Group* const> in_use() const { return in_use_; }
  [[nodiscard]] std::size_t visited_count() const { return visited_.size(); }
  /// Calls each(group) for those in use and the visited ones. It must not change their tiers.
  template <class Each>
  void for_each_active(Each&& each) const {
    for (Group* const group : in_use_) each(*group);
    for (const Visit& visit : visited_) {
      if (visit.group->tier == Tier::kVisited) each(*visit.group);
    }
  }

  /// The group at this place of in_use() is only visited from now on. The last one takes the place.
  void end_use(std::size_t place);
  /// Makes the visited groups idle for which is_done(group) is true. Returns how many of the others
  /// have been there for fewer than `calls_max` calls.
  std::size_t end_visits(const std::function<bool(Group&)>& is_done, std::uint32_t calls_max);
  /// At a start. The groups hear all news at their first visit.
  void make_all_idle();

  /// Numbers what has happened to all groups. An idle one with an older number is due for a visit.
  [[nodiscard]] std::uint32_t news() const { return news_; }
  std::uint32_t add_news() { return ++news_; }

  /// Something other than a message has changed the Raft of an idle group. It is due for a visit.
  void on_changed(Group& group);

  [[nodiscard]] bool has_idle_unproven() const { return idle_unproven_ > 0; }
  /// Names each node that takes part in any group, perhaps more than once.
  void for_each_member(const std::function<void(NodeId)>& each) const;

 private:
  struct Visit {
    Group* group = nullptr;  // may be in use by now
    std::uint32_t calls = 0;
  };

  void rouse(Group& group);
  void begin_use(Group& group);
  void enter_idle(Group& group);
  void leave_idle(Group& group);

  std::vector<Group*> in_use_;
  std::vector<Visit> visited_;
  std::uint32_t news_ = 1;
  std::size_t idle_unproven_ = 0;
  std::map<NodeId, std::size_t> idle_members_;  // the number of their seats in idle groups
};

}  // namespace sluice::group
