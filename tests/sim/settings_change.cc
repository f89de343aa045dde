#include "tests/sim/settings_change.h"

#include <algorithm>

namespace sluice::sim {
namespace {

std::uint64_t draw_value(ClusterSetting setting, const Scenario& scenario, Random& random) {
  switch (setting) {
    case ClusterSetting::kFsync:
      if (!scenario.weak_settings) return kFsyncAlways;
      return random.pick({kFsyncAlways, kFsyncAlways, kFsyncNever, kFsyncNever, 10 * kMs, kSecond});
    case ClusterSetting::kCommitBytes:
      return random.pick({0u, 4096u, 16'384u, 1u << 20});
    case ClusterSetting::kCommitWaitUs:
      return random.pick({kCommitWaitAutomatic, 0u, 0u, 500u, 5000u, 20'000u});
    case ClusterSetting::kWritesInflightMax:
      return random.pick({1u, 2u, 4u, 16u});
    case ClusterSetting::kInflightBytesMax:
      return random.between(1, 4) << 16;
    case ClusterSetting::kCatchUpBytesPerSMin:
      return random.pick({4u << 20, 128u << 20});
    default:
      // With `scrub_ms`, scrubbing has to find all damage in the end.
      return scenario.scrub_ms == 0 && random.coin() ? 0 : random.between(3, 10) * kSecond;
  }
}

}  // namespace

client::MembersOptions draw_change(const Scenario& scenario, Random& random) {
  using enum ClusterSetting;
  using Change = client::MembersOptions::Change;
  client::MembersOptions change{.change = Change::kConfigure, .timeout_ms = 1500};
  if (random.below(3) == 0) {
    change.change = Change::kSetFsync;
    change.group = GroupId(static_cast<std::uint32_t>(random.below(scenario.groups)));
    change.always = random.below(5) < 3;
    return change;
  }
  if (random.below(4) == 0) change.trial_ms = static_cast<std::uint32_t>(random.between(20, 1500));
  for (const ClusterSetting setting : {kFsync, kCommitBytes, kCommitWaitUs, kWritesInflightMax,
                                       kInflightBytesMax, kCatchUpBytesPerSMin, kScrubPeriodNs}) {
    if (random.below(4) >= (setting == kFsync ? 3u : 1u)) continue;
    if (change.trial_ms == 0 && random.below(4) == 0) {
      change.unset.push_back(setting);
    } else {
      change.settings[setting] = draw_value(setting, scenario, random);
    }
  }
  return change;
}

void draw_own_options(const Scenario& scenario, Random random, Config& config) {
  const auto value = [&](ClusterSetting setting) { return draw_value(setting, scenario, random); };
  if (random.coin()) config.fsync = FsyncPolicy::from_setting(value(ClusterSetting::kFsync));
  if (random.coin()) return;
  config.commit_bytes = static_cast<std::uint32_t>(value(ClusterSetting::kCommitBytes));
  config.commit_wait_us = static_cast<std::uint32_t>(value(ClusterSetting::kCommitWaitUs));
}

std::string to_text(const client::MembersOptions& change) {
  if (change.change == client::MembersOptions::Change::kSetFsync) {
    return "group " + std::to_string(change.group.value()) +
           (change.always ? " demands always" : " ends its demand");
  }
  std::string text =
      change.trial_ms == 0 ? "set" : "try " + std::to_string(change.trial_ms) + " ms";
  for (const auto& [setting, value] : change.settings)
    text.append(" ").append(rule_of(setting)->name).append("=").append(std::to_string(value));
  for (const ClusterSetting setting : change.unset)
    text.append(" no ").append(rule_of(setting)->name);
  return text;
}

std::vector<GroupId> groups_to_confirm(const client::MembersOutcome& outcome,
                                       std::uint32_t groups) {
  const auto policy = outcome.settings.find(ClusterSetting::kFsync);
  if (policy == outcome.settings.end() || outcome.trial.contains(ClusterSetting::kFsync)) return {};
  std::vector<GroupId> covered;
  for (std::uint32_t g = 0; g < (policy->second == kFsyncAlways ? groups : 1); ++g)
    covered.emplace_back(g);
  return covered;
}

bool confirms(const client::NodeStatus& status, GroupId group, std::uint64_t revision) {
  const auto state = std::ranges::find(status.groups, group, &client::GroupState::group);
  return status.reachable && status.members_revision >= revision && state != status.groups.end() &&
         state->leader == status.node && state->always_by_cluster;
}

}  // namespace sluice::sim
