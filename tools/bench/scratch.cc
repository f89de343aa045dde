#include "tools/bench/scratch.h"

#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <cstdio>
#include <exception>
#include <mutex>
#include <random>
#include <utility>

#include "engine/admin/members.h"
#include "engine/client/statuses.h"
#include "tools/bench/leftovers.h"
#include "tools/bench/settings.h"
#include "tools/cli/errors.h"
#include "tools/client/participation.h"

// A signal does not end the requests that Cluster::run() waits for, so the run can still clean up.
namespace sluice::tools {
namespace {

/// Deletes the groups, and says the outcome on stderr. `whose` follows their numbers.
void delete_scratch(admin::Cluster& cluster, const std::vector<GroupId>& groups,
                    std::string_view whose) {
  if (groups.empty()) return;
  const auto remove = [&](std::size_t i) { return admin::delete_group(cluster, groups[i]); };
  const auto outcomes = cluster.run(admin::when_each(groups.size(), kGroupsAtOnceMax, remove));
  std::vector<GroupId> left;
  std::string reason;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (outcomes[i] || outcomes[i].error().code == Errc::kUnknownGroup) continue;
    left.push_back(groups[i]);
    reason = outcomes[i].error().message;
  }
  if (left.empty()) return fmt::print(stderr, "deleted scratch {}{}\n", groups_text(groups), whose);
  fmt::print(
      stderr,
      "WARNING: cannot delete scratch {}{}: {}. The next run with scratch groups tries again\n",
      groups_text(left), whose, reason);
}

client::MembersOutcome must_create(admin::Members members) {
  if (!members) throw Failure("cannot create scratch groups: " + members.error().message);
  return std::move(*members);
}

/// Returns the first of the new groups.
GroupId add_groups(admin::Cluster& cluster, std::uint64_t token, std::uint32_t count) {
  return *must_create(cluster.run(admin::add_groups(cluster, {.count = count, .token = token})))
              .first_created;
}

/// Group 1 is the default of etcd and Redis, and the number of a deleted group is gone for good.
void spare_group_one(admin::Cluster& cluster) {
  // Runs that start together send the same token, and so create one group.
  constexpr std::uint64_t kToken = 0x7370'6172'6500'0001;  // "spare"
  if (must_create(cluster.run(admin::ask_members(cluster))).groups != 1) return;
  fmt::print(stderr,
             "created group {}, which stays empty: 'sluice etcd' and 'sluice redis' use group 1 by "
             "default\n",
             add_groups(cluster, kToken, 1).value());
}

/// A node learns of a new group a moment after its creation.
admin::Task<client::Outcome<void>> mark_group(admin::Cluster& cluster, GroupId group,
                                              ScratchRun run, admin::Retry& retry) {
  const GroupOwner owner = run.owner();
  for (;;) {
    client::Outcome<void> marked = co_await admin::set_owner(cluster, group, owner);
    if (marked || marked.error().code == Errc::kVersionInactive) {
      const Retention rule = marked ? kScratchRule : run.rule_without_owner();
      marked = co_await admin::set_retention(cluster, group, rule);
    }
    if (marked) co_return marked;
    const Errc code = marked.error().code;
    if (code != Errc::kUnknownGroup && code != Errc::kOverloaded && !is_unknown(code))
      co_return marked;
    if (!co_await retry.again()) co_return marked;
  }
}

}  // namespace

ScratchGroups::ScratchGroups(ClusterOptions cluster, std::uint32_t count)
    : cluster_(without_load(std::move(cluster))), run_{std::random_device()()} {
  Link link(cluster_);
  if (stopped()) throw Stopped();
  delete_scratch(link.cluster(), link.run(find_leftover_groups(link.cluster())),
                 " of a run that was killed");
  if (stopped()) throw Stopped();
  create(link.cluster(), count);
  try {
    mark(link.cluster(), std::span(groups_).first(1));
    heartbeat_ = std::jthread([this](const std::stop_token& stop) { beat(stop); });
    mark(link.cluster(), std::span(groups_).subspan(1));
    fmt::print(stderr, "created scratch {}\n", groups_text(groups_));
  } catch (...) {
    clean_up();
    throw;
  }
}

ScratchGroups::~ScratchGroups() { clean_up(); }

void ScratchGroups::create(admin::Cluster& cluster, std::uint32_t count) {
  spare_group_one(cluster);
  const GroupId first = add_groups(cluster, run_.token(), count);
  for (std::uint32_t i = 0; i < count; ++i) groups_.emplace_back(first.value() + i);
}

void ScratchGroups::mark(admin::Cluster& cluster, std::span<const GroupId> groups) const {
  admin::Retry retry(cluster, cluster_.patience_ms);
  const auto mark_one = [&](std::size_t i) { return mark_group(cluster, groups[i], run_, retry); };
  for (const auto& marked :
       cluster.run(admin::when_each(groups.size(), kGroupsAtOnceMax, mark_one))) {
    if (!marked) throw Failure("a scratch group does not start: " + marked.error().message);
  }
}

void ScratchGroups::beat(const std::stop_token& stop) const {
  std::mutex mutex;
  std::condition_variable_any never;
  std::unique_lock lock(mutex);
  std::optional<Link> link;
  // A status lists all groups of a node, so a large one would disturb the measurement more.
  const std::uint32_t beats_per_look = std::min(2 + groups_.back().value() / 500, 10u);
  std::uint32_t beats = 0;
  while (!never.wait_for(lock, stop, std::chrono::milliseconds(kScratchBeatMs),
                         [&] { return stop.stop_requested(); })) {
    try {
      if (!link) link.emplace(cluster_);
      admin::Cluster& cluster = link->cluster();
      if (++beats % beats_per_look == 0 && may_be_taken(cluster)) find_taken(cluster);
      const std::vector<GroupId> own = not_taken();
      if (own.empty()) return;
      // Unlike the run's own rule, this cannot replace one that a user has just set.
      (void)cluster.run(
          admin::set_retention(cluster, own.front(), {Retention::kAsBefore, Retention::kAsBefore}));
    } catch (const std::exception&) {
      link.reset();  // The process may lack a descriptor for a moment.
    }
  }
}

std::vector<GroupId> ScratchGroups::not_taken() const {
  std::vector<GroupId> groups = groups_;
  const std::lock_guard lock(mutex_);
  std::erase_if(groups, [&](GroupId group) { return taken_.contains(group); });
  return groups;
}

bool ScratchGroups::may_be_taken(admin::Cluster& cluster) const {
  constexpr std::uint32_t kTimeoutMs = 1000;  // a silent node must not stop the heartbeat
  const std::vector<GroupId> own = not_taken();
  return std::ranges::any_of(client::merge_groups(cluster.run(admin::ask_listed(
                                 cluster, kTimeoutMs, client::GroupSelection::named(own)))),
                             [&](const client::GroupState& row) {
                               return ScratchRun::of(row.owner, row.retention) != run_ &&
                                      std::ranges::binary_search(own, row.group);
                             });
}

std::vector<GroupId> ScratchGroups::find_taken(admin::Cluster& cluster) const {
  const std::vector<GroupUse> uses = cluster.run(find_uses(cluster, not_taken()));
  std::vector<GroupId> taken, unknown;
  for (const GroupUse& use : uses) {
    if (use.info && use.scratch_run(run_) != run_) taken.push_back(use.group);
    if (!use.info && use.info.error().code != Errc::kUnknownGroup) unknown.push_back(use.group);
  }
  note_taken(taken);
  cluster.run(release_taken(cluster, uses));
  return unknown;
}

void ScratchGroups::note_taken(const std::vector<GroupId>& groups) const {
  std::vector<GroupId> news;
  {
    const std::lock_guard lock(mutex_);
    for (const GroupId group : groups)
      if (taken_.insert(group).second) news.push_back(group);
    if (news.empty()) return;
    first_taken_ = taken_.begin()->value() - groups_.front().value();
  }
  fmt::print(stderr, "WARNING: somebody has taken over scratch {}: this run leaves {} alone\n",
             groups_text(news), news.size() == 1 ? "it" : "them");
}

void ScratchGroups::check_owned(std::size_t count) const {
  constexpr std::uint64_t kPauseMs = 200;
  const Link link(cluster_);
  admin::Cluster& cluster = link.cluster();
  for (admin::Retry retry(cluster, cluster_.patience_ms, kPauseMs);;) {
    const std::vector<GroupId> unknown = find_taken(cluster);
    if (stopped()) throw Stopped();
    throw_if_taken(count);
    if (unknown.empty() || unknown.front() > groups_[count - 1]) return;
    if (!cluster.run(retry.again()))
      throw Failure(fmt::format("cannot tell the state of scratch {}", groups_text(unknown)));
  }
}

void ScratchGroups::throw_if_taken(std::size_t count) const {
  if (const std::size_t position = first_taken_; position < count) {
    throw ScratchTaken(fmt::format("the run needs group {}, which is no longer a scratch group",
                                   groups_[position].value()));
  }
}

void ScratchGroups::clean_up() noexcept {
  heartbeat_ = {};
  try {
    const Link link(cluster_);
    const std::vector<GroupId> unknown = find_taken(link.cluster());
    std::vector<GroupId> own = not_taken();
    std::erase_if(own, [&](GroupId group) { return std::ranges::binary_search(unknown, group); });
    delete_scratch(link.cluster(), own, "");
    if (unknown.empty()) return;
    fmt::print(stderr,
               "WARNING: cannot delete scratch {}: no leader answers. The next run with scratch "
               "groups tries again\n",
               groups_text(unknown));
  } catch (const std::exception& error) {
    std::fprintf(stderr, "WARNING: scratch groups may be left: %s\n", error.what());
  }
}

}  // namespace sluice::tools
