#include "tools/client/cluster_settings.h"

#include <algorithm>
#include <chrono>
#include <thread>

namespace sluice::tools {
namespace {

/// A weak fsync policy comes a moment after its revision.
bool uses_settings(const client::NodeStatus& node, const client::MembersOutcome& members) {
  if (node.members_revision != members.revision) return node.members_revision > members.revision;
  const auto policy = node.settings.find(ClusterSetting::kFsync);
  if (policy == node.settings.end() || policy->second.source < SettingSource::kCluster) return true;
  const ClusterSettings& wanted =
      policy->second.source == SettingSource::kTrial ? members.trial : members.settings;
  const auto value = wanted.find(ClusterSetting::kFsync);
  return value != wanted.end() && value->second == policy->second.value;
}

}  // namespace

const char* settings_refusal(Errc code) {
  if (code == Errc::kVersionInactive || code == Errc::kBadVersion)
    return "settings need 'sluice upgrade' first, after all nodes run version 0.5.0 or later";
  if (code == Errc::kForbidden)
    return "the login failed, or the user lacks the right 'admin' on all groups: check --tls-dir "
           "and --user";
  return nullptr;
}

SettingsOutcome change_settings(const ClusterOptions& cluster, const SettingsChange& change) {
  using Clock = std::chrono::steady_clock;
  SettingsOutcome outcome;
  outcome.members = ask_members(cluster, {.change = client::MembersOptions::Change::kConfigure,
                                          .timeout_ms = cluster.timeout_ms,
                                          .settings = change.settings,
                                          .unset = change.unset,
                                          .trial_ms = change.trial_ms});
  const auto deadline = Clock::now() + std::chrono::milliseconds(cluster.timeout_ms);
  for (;;) {
    outcome.all = ask_all_nodes(cluster);
    outcome.late.clear();
    bool may_come = false;
    for (const client::Member& member : outcome.members.members) {
      if (member.state == client::Member::State::kRemoved) continue;
      const auto node = std::ranges::find_if(outcome.all.nodes, [&](const auto& each) {
        return each.reachable && each.node == member.node;
      });
      const bool answers = node != outcome.all.nodes.end();
      if (answers && uses_settings(*node, outcome.members)) continue;
      outcome.late.push_back(member.node);
      may_come |= answers;
    }
    if (!may_come || Clock::now() >= deadline) return outcome;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

}  // namespace sluice::tools
