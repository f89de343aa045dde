#include "engine/group/activity.h"

#include <algorithm>

namespace sluice::group {
namespace {

/// These change only with the log, and so never while the group is idle.
template <class Each>
void for_members_of(const Group& group, Each&& each) {
  if (group.raft.is_below_floor()) return;  // its members are of long ago
  const raft::Configuration& now = group.raft.configuration().configuration;
  for (const auto* nodes : {&now.voters, &now.outgoing, &now.learners})
    std::ranges::for_each(*nodes, std::ref(each));
}

}  // namespace

void Activity::add(Group& group, Tier tier) {
  group.tier = tier;
  if (tier == Tier::kInUse) {
    const std::size_t place = std::min<std::size_t>(group.position, in_use_.size());
    in_use_.insert(in_use_.begin() + static_cast<std::ptrdiff_t>(place), &group);
  } else if (tier == Tier::kVisited) {
    visited_.push_back({&group});
  } else {
    enter_idle(group);
    add_news();
  }
}

void Activity::let_groups_go(std::span<Group* const> leaving) {
  std::erase_if(in_use_, [](const Group* group) { return group->leaves; });
  std::erase_if(visited_, [](const Visit& visit) { return visit.group->leaves; });
  for (Group* const group : leaving) {
    if (group->tier == Tier::kIdle) leave_idle(*group);
  }
}

void Activity::rouse(Group& group) {
  leave_idle(group);
  group.tier = Tier::kVisited;
  visited_.push_back({&group});
  on_roused(group);
}

void Activity::begin_use(Group& group) {
  visit(group);
  group.tier = Tier::kInUse;
  in_use_.push_back(&group);
  group.raft.allow_dormancy(false);
  group.raft.need_leader();
}

void Activity::end_use(std::size_t place) {
  Group& group = *std::exchange(in_use_[place], in_use_.back());
  in_use_.pop_back();
  group.tier = Tier::kVisited;
  visited_.push_back({&group});
}

std::size_t Activity::end_visits(const std::function<bool(Group&)>& is_done,
                                 std::uint32_t calls_max) {
  std::size_t kept = 0, recent = 0;
  for (Visit visit : visited_) {
    Group& group = *visit.group;
    if (group.tier != Tier::kVisited) continue;
    if (is_done(group)) {
      group.news_seen = news_;
      enter_idle(group);
    } else if (group.tier == Tier::kVisited) {
      recent += visit.calls < calls_max;
      visit.calls = std::min(visit.calls + 1, calls_max);
      visited_[kept++] = visit;
    }
  }
  visited_.resize(kept);
  return recent;
}

void Activity::make_all_idle() {
  for_each_active([this](Group& group) { enter_idle(group); });
  in_use_.clear();
  visited_.clear();
}

void Activity::on_changed(Group& group) {
  idle_unproven_ -= std::exchange(group.idles_unproven, group.raft.unproven());
  idle_unproven_ += group.idles_unproven;
  if (group.news_seen == news_) add_news();
}

void Activity::for_each_member(const std::function<void(NodeId)>& each) const {
  for_each_active([&](const Group& group) { for_members_of(group, each); });
  for (const auto& [node, seats] : idle_members_) each(node);
}

void Activity::enter_idle(Group& group) {
  group.tier = Tier::kIdle;
  group.idles_unproven = group.raft.unproven();
  idle_unproven_ += group.idles_unproven;
  for_members_of(group, [this](NodeId node) { ++idle_members_[node]; });
  group.raft.shrink_to_fit();
  group.index.shrink_to_fit();
  group.producers.shrink_to_fit();
  group.pending_trims.shrink_to_fit();
}

void Activity::leave_idle(Group& group) {
  idle_unproven_ -= group.idles_unproven;
  for_members_of(group, [this](NodeId node) {
    if (--idle_members_.at(node) == 0) idle_members_.erase(node);
  });
}

}  // namespace sluice::group
