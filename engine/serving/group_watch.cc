#include "engine/serving/group_watch.h"

#include <algorithm>

#include "engine/group/groups.h"

namespace sluice::serving {
namespace {

std::uint8_t count_able_voters(const raft::Raft& leader) {
  const auto is_able = [&](NodeId voter) {
    const raft::Progress* const follower = leader.progress(voter);
    return follower == nullptr || (follower->link_up() && !follower->disk_full());
  };
  return static_cast<std::uint8_t>(
      std::ranges::count_if(leader.configuration().configuration.voters, is_able));
}

}  // namespace

BaseView view_of(const group::Base& base) {
  return {.index = base.index,
          .checksum = base.checksum,
          .size_bytes = base.size_bytes,
          .data_count = base.trailer.data_count,
          .time_ns = base.trailer.time_ns,
          .notes = base.trailer.notes};
}

GroupView view_of(group::Group& group) {
  if (group.deleted) return {.group = group.id, .deleted = true};
  const raft::Raft& raft = group.raft;
  const Index first = group.first_index(), commit = raft.commit_index();
  GroupView view{.group = group.id,
                 .leader = raft.leader(),
                 .term = raft.term(),
                 .leads = raft.role() == raft::Role::kLeader && raft.log().has(commit, raft.term()),
                 .first_index = first,
                 .commit_index = commit,
                 .data_index = group.data_ends.committed(group.index, commit).last_index,
                 .trimmed_index = group.data_ends.below(group.index, first).last_index,
                 .retention = group.config.retention,
                 .trimmed_count = group.trimmed_count(),
                 .data_count = group.counts.before(commit.next())};
  const std::vector<NodeId>& voters = raft.configuration().configuration.voters;
  std::ranges::partial_sort_copy(voters, view.voter_slots);
  if (view.leads) view.able_voters = count_able_voters(raft);
  if (const auto& wish = raft.configuration().configuration.wish) {
    view.placed = !wish->voters.empty();
    std::ranges::copy(wish->voters, view.wish_slots.begin());
  }
  view.demands_always = raft.configuration().configuration.demand.any() &&
                        raft.committed_configuration().configuration.demand.any();
  if (group.state != nullptr && group::is_compacted(group)) {
    view.compacted = true;
    view.lacks_base = group::lacks_base(group);
    if (const group::Base* const base = group::base_of(group)) view.base = view_of(*base);
  }
  return view;
}

GroupView view_of(GroupId id, const GroupReport& report) {
  GroupView view{.group = id,
                 .leader = report.leader,
                 .term = report.stamp.term,
                 .first_index = report.first_index,
                 .commit_index = report.commit_index,
                 .data_index = report.data_index,
                 .trimmed_index = report.trimmed_index,
                 .retention = report.retention,
                 .trimmed_count = report.trimmed_count,
                 .data_count = report.data_count,
                 .compacted = report.compacted,
                 .placed = report.is_placed(),
                 .elsewhere = true};
  std::ranges::partial_sort_copy(report.voters, view.voter_slots);
  std::ranges::partial_sort_copy(report.wish, view.wish_slots);
  return view;
}

wire::Counts counts_of(const group::Group& group, std::uint64_t find_count, Index find_index) {
  const group::DataCounts& counts = group.counts;
  const Index first = group.first_index();
  const Index end = std::max(first, group.raft.commit_index().next());
  const std::uint64_t trimmed = group.trimmed_count();
  const Index found = find_count < trimmed ? first : counts.index_of(find_count);
  return {trimmed, counts.before(end), counts.before(std::clamp(find_index, first, end)),
          std::min(found, end).value()};
}

void ViewBox::put(std::span<const GroupView> views) {
  const std::lock_guard lock(mutex_);
  for (const GroupView& view : views) {
    const std::size_t number = view.group.value();
    if (number >= places_.size()) places_.resize(number + 1);
    if (places_[number] == 0) {
      views_.emplace_back();
      places_[number] = static_cast<std::uint32_t>(views_.size());
    }
    views_[places_[number] - 1] = view;
  }
}

void ViewBox::take(std::vector<GroupView>& views) {
  views.clear();
  const std::lock_guard lock(mutex_);
  views.swap(views_);
  for (const GroupView& view : views) places_[view.group.value()] = 0;
}

void GroupWatch::follow(GroupId id, std::uint64_t now_ns) {
  constexpr std::uint64_t kFollowedNs = 5'000'000'000;
  const std::size_t place = id.value() / shards_;
  if (place < told_.size()) told_[place].followed_until_ns = now_ns + kFollowedNs;
}

void GroupWatch::look_around(std::uint64_t now_ns) {
  constexpr std::uint32_t kGroupsAtOnce = 32;
  now_ns_ = now_ns;
  const std::uint32_t count = groups_.made_below() / shards_ + 1;
  for (std::uint32_t left = std::min(count, kGroupsAtOnce); left > 0; --left) {
    next_ = (next_ + 1) % count;
    look_at(GroupId(next_ * shards_ + shard_.value()));
  }
}

void GroupWatch::look_at_all() {
  for (Told& told : told_) told.is_valid = false;
  for (std::uint32_t id = shard_.value(); id < groups_.made_below(); id += shards_) {
    look_at(GroupId(id));
  }
}

void GroupWatch::look_at(group::Group& group) {
  note(group.is_hidden && !group.deleted
           ? view_of(group.id, groups_.whereabouts().report_of(group.id))
           : view_of(group));
}

void GroupWatch::look_at(GroupId id) {
  if (group::Group* const group = groups_.find(id)) return look_at(*group);
  if (groups_.is_deleted(id)) note({.group = id, .deleted = true});
  if (groups_.is_elsewhere(id)) note(view_of(id, groups_.whereabouts().report_of(id)));
}

void GroupWatch::note(const GroupView& view) {
  const std::size_t place = view.group.value() / shards_;
  if (place >= told_.size()) told_.resize(place + 1);
  Told& told = told_[place];
  const GroupView& old = told.view;
  if (told.is_valid && old == view) return;
  is_urgent_ |= !told.is_valid || view.leads || old.leads || view.deleted ||
                view.leader != old.leader || view.term != old.term ||
                view.voter_slots != old.voter_slots || view.wish_slots != old.wish_slots ||
                view.elsewhere != old.elsewhere || view.retention != old.retention ||
                view.compacted != old.compacted || view.base.index != old.base.index ||
                now_ns_ < told.followed_until_ns;
  told = {view, true, told.followed_until_ns};
  changes_.push_back(view);
}

}  // namespace sluice::serving
