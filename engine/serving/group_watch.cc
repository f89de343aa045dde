#include "engine/serving/group_watch.h"

#include <algorithm>

#include "engine/group/groups.h"
#include "engine/serving/in_sync.h"

namespace sluice::serving {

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
  if (group.has_history()) {
    const HistoryStart& start = *group.config.start;
    view.first_index = start.first;
    view.trimmed_index = start.data_index;
    view.trimmed_count = start.count;
  }
  const std::vector<NodeId>& voters = raft.configuration().configuration.voters;
  std::ranges::partial_sort_copy(voters, view.voter_slots);
  if (view.leads) view.able_voters = count_able_voters(raft);
  if (const auto& wish = raft.configuration().configuration.wish) {
    view.placed = !wish->voters.empty();
    std::ranges::copy(wish->voters, view.wish_slots.begin());
  }
  view.demands_always = raft.configuration().configuration.demand.any() &&
                        raft.committed_configuration().configuration.demand.any();
  view.throttled = view.leads && group.state != nullptr && group.state->writers_wait;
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

std::optional<HistoryQuestion> question_for_counts(const group::Group& group,
                                                   std::uint64_t find_count, Index find_index) {
  if (!group.has_history()) return std::nullopt;
  const HistoryStart& start = *group.config.start;
  HistoryQuestion question;
  if (find_index > start.first && find_index < group.first_index()) question.from = find_index;
  if (find_count > start.count && find_count < group.trimmed_count())
    question.from_count = find_count;
  return question.from != Index{} || question.from_count ? std::optional(question) : std::nullopt;
}

wire::Counts counts_of(const group::Group& group, std::uint64_t find_count, Index find_index,
                       const HistoryAnswer* history) {
  const group::DataCounts& counts = group.counts;
  const Index first = group.first_index();
  const Index end = std::max(first, group.raft.commit_index().next());
  const std::uint64_t local = group.trimmed_count();
  const std::uint64_t trimmed = group.has_history() ? group.config.start->count : local;
  const HistoryAnswer none;
  const HistoryAnswer& found = history != nullptr ? *history : none;
  const Index index =
      find_count < local ? std::max(group.start(), found.found_index) : counts.index_of(find_count);
  const std::uint64_t count = find_index < first ? std::max(trimmed, found.found_count)
                                                 : counts.before(std::min(find_index, end));
  return {trimmed, counts.before(end), count, std::min(index, end).value()};
}

void ViewBox::put(std::span<const GroupView> views) {
  const std::lock_guard lock(mutex_);
  for (const GroupView& view : views) {
    std::uint32_t& place = places_[view.group];
    if (place == 0) {
      views_.emplace_back();
      place = static_cast<std::uint32_t>(views_.size());
    }
    views_[place - 1] = view;
  }
}

void ViewBox::take(std::vector<GroupView>& views) {
  views.clear();
  const std::lock_guard lock(mutex_);
  views.swap(views_);
  for (const GroupView& view : views) {
    places_[view.group] = 0;
    if (view.deleted) places_.erase(view.group);
  }
}

void GroupWatch::follow(GroupId id, std::uint64_t now_ns) {
  constexpr std::uint64_t kFollowedNs = 5'000'000'000;
  if (const auto told = told_.find(id); told != told_.end())
    told->second.followed_until_ns = now_ns + kFollowedNs;
}

void GroupWatch::look_around(std::uint64_t now_ns) {
  constexpr std::uint32_t kGroupsAtOnce = 32;
  now_ns_ = now_ns;
  const group::DeletedGroups& deleted = groups_.deleted();
  for (std::uint32_t left = kGroupsAtOnce; left > 0; --left) {
    next_ = deleted.next_outside_ranges(next_);
    if (next_.value() >= groups_.made_below()) return end_lap();
    look_at(next_);
    next_ = GroupId(next_.value() + 1);
  }
}

/// No lap comes to the groups in a range of deleted ones again.
void GroupWatch::end_lap() {
  next_ = GroupId(0);
  const group::DeletedGroups& deleted = groups_.deleted();
  if (deleted.count() == 0) return;
  std::erase_if(told_, [&](const auto& each) {
    if (deleted.next_outside_ranges(each.first) == each.first) return false;
    if (!each.second.view.deleted) {
      changes_.push_back({.group = each.first, .deleted = true});
      is_urgent_ = true;
    }
    return true;
  });
}

void GroupWatch::look_at_all() {
  for (auto& [id, told] : told_) told.is_valid = false;
  const group::DeletedGroups& deleted = groups_.deleted();
  for (GroupId id = deleted.next_outside_ranges(GroupId(0)); id.value() < groups_.made_below();
       id = deleted.next_outside_ranges(GroupId(id.value() + 1))) {
    look_at(id);
  }
}

GroupWatch::Basis GroupWatch::basis_of(const group::Group& group) {
  if (group.state != nullptr || group.is_hidden || group.deleted) return {};
  const raft::Raft& raft = group.raft;
  return {.group = group.id,
          .term = raft.term(),
          .first = group.start(),
          .commit = raft.commit_index(),
          .configuration = raft.configuration().index,
          .retention = group.config.retention,
          .leader = raft.leader(),
          .able_voters =
              raft.role() == raft::Role::kLeader ? count_able_voters(raft) : std::uint8_t{0}};
}

void GroupWatch::look_at(group::Group& group) {
  const std::size_t place = group.position;
  const Basis basis = basis_of(group);
  if (basis.term != Term{} && place < bases_.size() && bases_[place] == basis) return;
  look_closely(group);
  bases_[place] = basis;
}

void GroupWatch::look_closely(group::Group& group) {
  if (group.position >= bases_.size()) bases_.resize(group.position + 1);
  bases_[group.position] = {};
  note(group.is_hidden && !group.deleted
           ? view_of(group.id, groups_.whereabouts().report_of(group.id))
           : view_of(group));
}

void GroupWatch::look_at(GroupId id) {
  if (group::Group* const group = groups_.find(id)) return look_closely(*group);
  if (groups_.is_deleted(id)) note({.group = id, .deleted = true});
  if (groups_.is_elsewhere(id)) note(view_of(id, groups_.whereabouts().report_of(id)));
}

void GroupWatch::note(const GroupView& view) {
  Told& told = told_[view.group];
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
