// The groups that need a visit: Raft has something to say, or clients have something to hear.
//
// The shard visits them at the end of its round. In a round with thousands of groups, each one has
// left the cache by then. So long loops offer the newest dirty groups for an early visit.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "engine/group/fetch_ahead.h"
#include "engine/group/group.h"
#include "wire/check.h"

namespace sluice::group {

class DirtyGroups {
 public:
  struct EarlyVisits {
    /// So many groups gather before an offer. The items of one group then share their visit.
    std::size_t count = kNever;
    /// Returns true if the visit of this group cannot disturb the loop that offers it.
    std::function<bool(Group&)> accepts{};
    std::function<void(Group&)> visit{};
    /// Returns figures that such visits must not change.
    std::function<std::array<std::uint64_t, 5>()> untouched = [] {
      return std::array<std::uint64_t, 5>{};
    };
  };

  /// Not during a visit.
  void set_early_visits(EarlyVisits early) { early_ = std::move(early); }

  void add(Group& group) {
    if (!std::exchange(group.dirty, true)) groups_.push_back(&group);
  }

  /// Between two items of a loop. A group that is declined waits for drain().
  void offer() {
    if (groups_.size() - declined_ >= early_.count && !visits_) [[unlikely]]
      visit_early();
  }

  /// Calls visit(group) once for each dirty group, also for those that become dirty meanwhile.
  template <class Visit>
  void drain(bool are_cold, Visit&& visit) {
    visits_ = true;
    for (std::size_t i = 0; i < groups_.size(); ++i) {
      if (are_cold) fetch_ahead(i, groups_.size(), [this](std::size_t at) { return groups_[at]; });
      groups_[i]->dirty = false;
      visit(*groups_[i]);
    }
    groups_.clear();
    declined_ = 0;
    visits_ = false;
  }

  /// See Groups::mark_leaving().
  void let_groups_go() {
    std::erase_if(groups_, [](const Group* group) { return group->leaves; });
    declined_ = 0;
  }

 private:
  static constexpr std::size_t kNever = ~std::size_t{0};

  [[gnu::noinline]] void visit_early() {
    visits_ = true;
    const std::size_t end = groups_.size();
    const auto before = early_.untouched();
    for (std::size_t i = declined_; i < end; ++i) {
      Group& group = *groups_[i];
      if (early_.accepts(group)) {
        group.dirty = false;
        early_.visit(group);
      } else {
        groups_[declined_++] = &group;
      }
    }
    SLUICE_CHECK(early_.untouched() == before);
    // Groups that a visit has made dirty follow `end`.
    groups_.erase(groups_.begin() + static_cast<std::ptrdiff_t>(declined_),
                  groups_.begin() + static_cast<std::ptrdiff_t>(end));
    visits_ = false;
  }

  std::vector<Group*> groups_;
  std::size_t declined_ = 0;  // the first of groups_
  bool visits_ = false;
  EarlyVisits early_;
};

}  // namespace sluice::group
