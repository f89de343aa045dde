#include "tools/bench/leftovers.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "engine/catalogue/catalogue.h"
#include "tools/bench/scratch_lock.h"
#include "tools/cli/errors.h"
#include "tools/client/members.h"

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

/// Returns those of `first_groups` whose logs stand still.
std::vector<GroupId> silent_groups(BenchCalls& calls, std::vector<GroupId> first_groups) {
  std::map<GroupId, Index> first_ends;
  for (int missed = 0; missed <= kMissedBeatsMax && !first_groups.empty(); ++missed) {
    if (missed > 0) calls.pause(kScratchBeatNs);
    if (calls.stopped()) throw Stopped();
    const std::vector<client::LogEndOutcome> ends = calls.ends(first_groups);
    std::vector<GroupId> silent;
    for (std::size_t i = 0; i < ends.size(); ++i) {
      const Index end = ends[i].commit_index;
      if (ends[i].code == Errc::kOk &&
          first_ends.emplace(first_groups[i], end).first->second == end)
        silent.push_back(first_groups[i]);
    }
    first_groups = std::move(silent);
    if (missed == kMissedBeatsUntilNote && !first_groups.empty()) {
      fmt::print(stderr,
                 "group {} is a scratch group of another run: waiting up to {} s for a sign that "
                 "this run still goes on\n",
                 first_groups.front().value(), kMissedBeatsMax * kScratchBeatNs / 1'000'000'000);
    }
  }
  return first_groups;
}

}  // namespace

std::map<ScratchRun, std::vector<GroupId>> find_scratch_groups(const ClusterOptions& cluster,
                                                               BenchCalls& calls) {
  const std::map<GroupId, ScratchRun> created = created_by_runs(calls.members());
  std::map<ScratchRun, std::vector<GroupId>> found;
  std::vector<GroupId> groups;
  std::vector<std::optional<ScratchRun>> named;  // by the rule of each of these groups
  const std::vector<client::NodeStatus> nodes = ask_all_nodes(cluster).nodes;
  const bool has_claims = BenchCalls::has_claims(nodes);
  for (const client::GroupState& group : client::merge_groups(nodes)) {
    const auto run = ScratchRun::of_rule(group.retention);
    if (!run && (group.retention != Retention{} || !created.contains(group.group))) continue;
    groups.push_back(group.group);
    named.push_back(run);
  }
  const std::vector<client::LogEndOutcome> ends = calls.ends(groups);
  const std::vector<BenchCalls::Claim> claims = calls.claims(groups);
  for (std::size_t i = 0; i < ends.size(); ++i) {
    if (ends[i].producer) continue;  // the admin mark of a listener
    if (claims[i].use != nullptr || (has_claims && claims[i].code != Errc::kOk)) continue;
    if (named[i]) {
      found[*named[i]].push_back(groups[i]);
    } else if (ends[i].code == Errc::kOk && ends[i].data_index == Index{}) {
      found[created.at(groups[i])].push_back(groups[i]);
    }
  }
  for (auto& [run, own] : found) std::ranges::sort(own);
  return found;
}

std::vector<GroupId> find_leftover_groups(const ClusterOptions& cluster, BenchCalls& calls) {
  std::vector<GroupId> first_groups, leftovers;
  for (const auto& [run, groups] : find_scratch_groups(cluster, calls))
    if (!ScratchLock(run).is_taken()) first_groups.push_back(groups.front());
  const std::vector<GroupId> silent = silent_groups(calls, std::move(first_groups));
  if (silent.empty()) return {};
  // Somebody may have taken a group over during the wait.
  for (const auto& [run, groups] : find_scratch_groups(cluster, calls)) {
    if (std::ranges::find(silent, groups.front()) != silent.end())
      leftovers.insert(leftovers.end(), groups.begin(), groups.end());
  }
  std::ranges::sort(leftovers);
  return leftovers;
}

}  // namespace sluice::tools
