#include "tools/bench/scratch.h"

#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <cstdio>
#include <exception>
#include <mutex>
#include <random>
#include <utility>

#include "tools/bench/leftovers.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/members.h"
#include "tools/client/participation.h"

namespace sluice::tools {
namespace {

/// Deletes the groups, and says the outcome on stderr. `whose` follows their numbers.
void delete_scratch(BenchCalls& calls, const std::vector<GroupId>& groups, std::string_view whose) {
  if (groups.empty()) return;
  const std::vector<Errc> codes = calls.remove(groups);
  std::vector<GroupId> left;
  Errc reason = Errc::kOk;
  for (std::size_t i = 0; i < codes.size(); ++i) {
    if (codes[i] == Errc::kOk || codes[i] == Errc::kUnknownGroup) continue;
    left.push_back(groups[i]);
    reason = codes[i];
  }
  if (left.empty()) return fmt::print(stderr, "deleted scratch {}{}\n", groups_text(groups), whose);
  fmt::print(
      stderr,
      "WARNING: cannot delete scratch {}{}: {}. The next run with scratch groups tries again\n",
      groups_text(left), whose, calls.why(reason));
}

/// Returns the first of the new groups.
GroupId add_groups(BenchCalls& calls, std::uint64_t token, std::uint32_t count) {
  const client::MembersOutcome created = calls.members(
      {.change = client::MembersOptions::Change::kAddGroups, .token = token, .groups = count});
  if (created.code == Errc::kOk) return *created.first_created;
  throw Failure("cannot create scratch groups: " +
                (created.message.empty() ? calls.why(created.code) : created.message));
}

/// Group 1 is the default of etcd and Redis, and the number of a deleted group is gone for good.
void spare_group_one(BenchCalls& calls) {
  // Runs that start together send the same token, and so create one group.
  constexpr std::uint64_t kToken = 0x7370'6172'6500'0001;  // "spare"
  const client::MembersOutcome now = calls.members();
  if (now.code != Errc::kOk) throw Failure("cannot create scratch groups: " + calls.why(now.code));
  if (now.groups != 1) return;
  fmt::print(stderr,
             "created group {}, which stays empty: 'sluice etcd' and 'sluice redis' use group 1 by "
             "default\n",
             add_groups(calls, kToken, 1).value());
}

}  // namespace

ScratchGroups::ScratchGroups(ClusterOptions cluster, std::uint32_t count)
    : cluster_(without_load(std::move(cluster))), run_{std::random_device()()} {
  BenchCalls calls(cluster_);
  delete_scratch(calls, find_leftover_groups(cluster_, calls), " of a run that was killed");
  if (stopped()) throw Stopped();
  create(calls, count);
  try {
    mark(calls, {groups_.front()});
    heartbeat_ = std::jthread([this](const std::stop_token& stop) { beat(stop); });
    mark(calls, {groups_.begin() + 1, groups_.end()});
    fmt::print(stderr, "created scratch {}\n", groups_text(groups_));
  } catch (...) {
    clean_up();
    throw;
  }
}

ScratchGroups::~ScratchGroups() { clean_up(); }

void ScratchGroups::create(BenchCalls& calls, std::uint32_t count) {
  spare_group_one(calls);
  const GroupId first = add_groups(calls, run_.token(), count);
  for (std::uint32_t i = 0; i < count; ++i) groups_.emplace_back(first.value() + i);
}

/// A node learns of a new group a moment after its creation. A signal does not end this wait,
/// because such a node would not delete the group either.
void ScratchGroups::mark(BenchCalls& calls, std::vector<GroupId> groups) const {
  constexpr std::uint64_t kRetryNs = 50'000'000;
  const std::uint64_t give_up_ns = monotonic_ns() + cluster_.patience_ms * std::uint64_t{1'000'000};
  while (!groups.empty()) {
    const std::vector<Errc> codes = calls.set_retention(groups, run_.retention());
    std::vector<GroupId> left;
    for (std::size_t i = 0; i < codes.size(); ++i) {
      if (codes[i] == Errc::kOk) continue;
      const bool may_pass =
          codes[i] == Errc::kUnknownGroup || codes[i] == Errc::kOverloaded || is_unknown(codes[i]);
      if (!may_pass || monotonic_ns() > give_up_ns) {
        throw Failure(fmt::format("scratch group {} does not start: {}", groups[i].value(),
                                  calls.why(codes[i])));
      }
      left.push_back(groups[i]);
    }
    groups = std::move(left);
    if (!groups.empty()) calls.pause(kRetryNs);
  }
}

void ScratchGroups::beat(const std::stop_token& stop) const {
  std::mutex mutex;
  std::condition_variable_any never;
  std::unique_lock lock(mutex);
  std::optional<BenchCalls> calls;
  // A status lists all groups of a node, so a large one would disturb the measurement more.
  const std::uint32_t beats_per_look = std::min(2 + groups_.back().value() / 500, 10u);
  std::uint32_t beats = 0;
  while (!never.wait_for(lock, stop, std::chrono::nanoseconds(kScratchBeatNs),
                         [&] { return stop.stop_requested(); })) {
    try {
      if (!calls) calls.emplace(cluster_);
      if (++beats % beats_per_look == 0 && may_be_taken(*calls)) find_taken(*calls);
      const std::vector<GroupId> own = not_taken();
      if (own.empty()) return;
      // Unlike the run's own rule, this cannot replace one that a user has just set.
      (void)calls->set_retention({&own.front(), 1}, {Retention::kAsBefore, Retention::kAsBefore});
    } catch (const std::exception&) {
      calls.reset();  // The process may lack a descriptor for a moment.
    }
  }
}

std::vector<GroupId> ScratchGroups::not_taken() const {
  std::vector<GroupId> groups = groups_;
  const std::lock_guard lock(mutex_);
  std::erase_if(groups, [&](GroupId group) { return taken_.contains(group); });
  return groups;
}

bool ScratchGroups::may_be_taken(BenchCalls& calls) const {
  constexpr std::uint32_t kTimeoutMs = 1000;  // a silent node must not stop the heartbeat
  const std::vector<GroupId> own = not_taken();
  return std::ranges::any_of(
      client::merge_groups(calls.statuses(kTimeoutMs)), [&](const client::GroupState& row) {
        return row.retention != run_.retention() && std::ranges::binary_search(own, row.group);
      });
}

std::vector<GroupId> ScratchGroups::find_taken(BenchCalls& calls) const {
  const std::vector<GroupId> groups = not_taken();
  // The ends come first, because they tell whether a status is recent.
  const std::vector<client::LogEndOutcome> ends = calls.ends(groups);
  const std::vector<BenchCalls::Claim> claims = calls.claims(groups);
  const std::vector<client::NodeStatus> nodes = ask_all_nodes(cluster_).nodes;
  const std::vector<client::GroupState> rows = client::merge_groups(nodes);
  const bool has_claims = BenchCalls::has_claims(nodes);
  std::vector<GroupId> taken, unknown;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const client::LogEndOutcome& end = ends[i];
    const auto row = std::ranges::lower_bound(rows, groups[i], {}, &client::GroupState::group);
    const bool is_listed = row != rows.end() && row->group == groups[i];
    const bool is_recent =
        is_listed && end.code == Errc::kOk && row->commit_index >= end.commit_index;
    const Retention rule = is_listed ? row->retention : Retention{};
    // The default rule may also be the one from before mark().
    const bool has_other_rule =
        rule == Retention{} ? is_recent && end.data_index != Index{} : rule != run_.retention();
    const bool is_known = is_recent && (!has_claims || claims[i].code == Errc::kOk);
    if (end.producer || has_other_rule || claims[i].use != nullptr) {
      taken.push_back(groups[i]);
    } else if (!is_known && end.code != Errc::kUnknownGroup) {
      unknown.push_back(groups[i]);
    }
  }
  note_taken(taken);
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
  constexpr std::uint64_t kRetryNs = 200'000'000;
  const std::uint64_t give_up_ns = monotonic_ns() + cluster_.patience_ms * std::uint64_t{1'000'000};
  for (BenchCalls calls(cluster_);; calls.pause(kRetryNs)) {
    const std::vector<GroupId> unknown = find_taken(calls);
    if (stopped()) throw Stopped();
    throw_if_taken(count);
    if (unknown.empty() || unknown.front() > groups_[count - 1]) return;
    if (monotonic_ns() > give_up_ns)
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
    BenchCalls calls(cluster_);
    const std::vector<GroupId> unknown = find_taken(calls);
    std::vector<GroupId> own = not_taken();
    std::erase_if(own, [&](GroupId group) { return std::ranges::binary_search(unknown, group); });
    delete_scratch(calls, own, "");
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
