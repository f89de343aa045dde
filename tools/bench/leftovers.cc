#include "tools/bench/leftovers.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <utility>

#include "engine/admin/survey.h"
#include "engine/catalogue/catalogue.h"
#include "engine/client/statuses.h"
#include "tools/bench/scratch_lock.h"

namespace sluice::tools {
namespace {

/// A run that misses so many beats in a row has ended.
constexpr int kMissedBeatsMax = 20;
constexpr int kMissedBeatsUntilNote = 3;

/// Returns the groups that the catalogue remembers with the token of a run.
std::map<GroupId, ScratchRun> created_by_runs(const client::MembersOutcome& members) {
  std::map<GroupId, ScratchRun> created;
  const auto known = catalogue::decode(members.catalogue);
  if (members.code != Errc::kOk || !known) return created;
  for (const catalogue::Creation& creation : known->creations) {
    const auto run = ScratchRun::of_token(creation.token);
    for (std::uint32_t i = 0; run && i < creation.count; ++i)
      created[GroupId(creation.first.value() + i)] = *run;
  }
  return created;
}

/// Returns those of `groups` whose logs stand still.
admin::Task<std::vector<GroupId>> silent_groups(admin::Cluster& cluster,
                                                std::vector<GroupId> groups) {
  std::map<GroupId, Index> first_ends;
  const auto ask = [&](std::size_t i) { return cluster.log_end(groups[i]); };
  for (int missed = 0; missed <= kMissedBeatsMax && !groups.empty(); ++missed) {
    if (missed > 0) co_await cluster.sleep(kScratchBeatMs);
    const auto ends = co_await admin::when_each(groups.size(), kGroupsAtOnceMax, ask);
    std::vector<GroupId> silent;
    for (std::size_t i = 0; i < ends.size(); ++i) {
      const Index end = ends[i].commit_index;
      if (ends[i].code == Errc::kOk && first_ends.emplace(groups[i], end).first->second == end)
        silent.push_back(groups[i]);
    }
    groups = std::move(silent);
    if (missed == kMissedBeatsUntilNote && !groups.empty()) {
      fmt::print(stderr,
                 "group {} is a scratch group of another run: waiting up to {} s for a sign that "
                 "this run still goes on\n",
                 groups.front().value(), kMissedBeatsMax * kScratchBeatMs / 1000);
    }
  }
  co_return groups;
}

/// Returns the scratch groups of all runs, each list in rising order.
admin::Task<std::map<ScratchRun, std::vector<GroupId>>> find_scratch_groups(
    admin::Cluster& cluster) {
  const client::MembersOutcome members = co_await cluster.members();
  const std::map<GroupId, ScratchRun> created = created_by_runs(members);
  const admin::Survey all = co_await admin::survey(cluster);
  std::vector<GroupId> candidates;
  for (const client::GroupState& row : client::merge_groups(all.nodes)) {
    if (ScratchRun::of_owner(row.owner) || ScratchRun::of(row.owner, row.retention) ||
        created.contains(row.group))
      candidates.push_back(row.group);
  }
  const std::vector<GroupUse> uses = co_await find_uses(cluster, candidates);
  co_await release_taken(cluster, uses);
  std::map<ScratchRun, std::vector<GroupId>> found;
  for (const GroupUse& use : uses) {
    if (!use.info) continue;
    const auto creator = created.find(use.group);
    const auto run =
        creator == created.end() ? use.scratch_run() : use.scratch_run(creator->second);
    if (run) found[*run].push_back(use.group);
  }
  co_return found;
}

}  // namespace

admin::Task<std::vector<GroupId>> find_leftover_groups(admin::Cluster& cluster) {
  std::vector<GroupId> first_groups, leftovers;
  auto runs = co_await find_scratch_groups(cluster);
  for (const auto& [run, groups] : runs)
    if (!ScratchLock(run).is_taken()) first_groups.push_back(groups.front());
  const std::vector<GroupId> silent = co_await silent_groups(cluster, first_groups);
  if (silent.empty()) co_return leftovers;
  // Somebody may have taken a group over during the wait.
  runs = co_await find_scratch_groups(cluster);
  for (const auto& [run, groups] : runs) {
    if (std::ranges::find(silent, groups.front()) != silent.end())
      leftovers.insert(leftovers.end(), groups.begin(), groups.end());
  }
  std::ranges::sort(leftovers);
  co_return leftovers;
}

admin::Task<> release_taken(admin::Cluster& cluster, const std::vector<GroupUse>& uses) {
  const GroupOwner nobody;
  for (const GroupUse& use : uses) {
    if (use.info && ScratchRun::of_owner(use.info->config.owner) && !use.scratch_run())
      (void)co_await admin::set_owner(cluster, use.group, nobody);
  }
}

}  // namespace sluice::tools
