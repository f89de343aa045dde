#include "tools/tune/cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "engine/admin/members.h"
#include "tools/client/link.h"
#include "tools/client/participation.h"
#include "tools/client/setting_text.h"
#include "tools/tune/knobs.h"
#include "tools/tune/users_data.h"

namespace sluice::tools {
namespace {

/// A request that renews a trial must end well before the trial does.
ClusterOptions with_short_requests(ClusterOptions cluster) {
  cluster.timeout_ms = std::min(cluster.timeout_ms, ClusterOptions().timeout_ms);
  return cluster;
}

/// Throws Failure unless all members answer: a missing one changes what is measured.
std::vector<client::NodeStatus> running_members(Link& link) {
  admin::Survey all = link.run(admin::brief_survey(link.cluster()));
  if (!all.reachable()) throw Failure("no node can be reached" + all.refusal);
  for (const client::NodeStatus& node : all.nodes) {
    const auto member = std::ranges::find(all.members, node.node, &client::Member::node);
    const bool has_left =
        member != all.members.end() && member->state == client::Member::State::kRemoved;
    if (!node.reachable && !has_left) {
      throw Failure(fmt::format("the node at {} cannot be reached{}: tune needs all nodes",
                                node.address, all.refusal));
    }
  }
  std::erase_if(all.nodes, [](const client::NodeStatus& node) { return !node.reachable; });
  return std::move(all.nodes);
}

/// Precondition: `nodes` is not empty, and each has all settings.
TunePoint point_of(const std::vector<client::NodeStatus>& nodes) {
  TunePoint point;
  for (const TuneKnob& knob : kTuneKnobs) {
    if (!knob.setting) continue;
    const auto value_on = [&](const auto& node) { return node.settings.at(*knob.setting).value; };
    point.*knob.value = value_on(nodes.front());
    if (std::ranges::count(nodes, point.*knob.value, value_on) == std::ssize(nodes)) continue;
    fmt::print(stderr, "the nodes differ in {}: the results show the value of {} for that mix\n",
               rule_of(*knob.setting)->name, name_of(nodes.front()));
  }
  std::uint64_t weakest = kFsyncAlways;
  for (const client::NodeStatus& node : nodes)
    weakest = std::max(weakest, node.settings.at(ClusterSetting::kFsync).value);
  point.fsync = point.usual_fsync = setting_value_text(ClusterSetting::kFsync, weakest);
  return point;
}

}  // namespace

TunedCluster::TunedCluster(ClusterOptions cluster, std::uint32_t groups)
    : cluster_(std::move(cluster)) {
  const client::MembersOutcome members = learn_settings();
  settings_ = members.settings;
  if (stop_.stopped()) throw Stopped();
  scratch_ = std::make_shared<ScratchGroups>(cluster_,
                                             groups != 0 ? groups : std::max(members.shards, 1u));
}

client::MembersOutcome TunedCluster::learn_settings() {
  constexpr std::uint64_t kPauseMs = 200;
  Link link(without_load(cluster_));
  admin::Retry retry(link.cluster(), cluster_.patience_ms, kPauseMs);
  for (bool has_said = false;;) {
    if (stop_.stopped()) throw Stopped();
    const std::vector<client::NodeStatus> nodes = running_members(link);
    if (std::ranges::any_of(nodes, [](const auto& node) { return node.settings.empty(); }))
      throw Failure("the nodes do not show their settings: tune needs an admin of all groups");
    if (std::ranges::none_of(nodes, uses_a_trial)) {
      present_ = point_of(nodes);
      nodes_ = static_cast<std::uint32_t>(nodes.size());
      return link.must(admin::ask_members(link.cluster()));
    }
    if (retry.is_over())
      throw Failure("another command is trying settings: run tune when it has ended");
    if (!std::exchange(has_said, true))
      fmt::print(stderr, "waiting until the trial settings of another run end\n");
    link.run(retry.again());
  }
}

std::uint32_t TunedCluster::groups() const {
  return static_cast<std::uint32_t>(scratch_->groups().size());
}

std::string TunedCluster::why_policy_stays() const { return users_data_in(cluster_); }

BenchReport TunedCluster::measure(const TunePoint& point, BenchSettings settings) {
  settings.report.embedded = false;
  settings.target = cluster_;
  settings.scratch = scratch_;
  settings.stop = &stop_;
  settings.trial = changed_settings(point, present_);
  check_settings(settings);
  changes_policy_ = settings.trial.contains(ClusterSetting::kFsync);
  users_data_.clear();
  BenchReport report;
  try {
    // The thread that renews a trial calls this too, and ends before the measurement returns.
    const auto users_data = [this] {
      if (changes_policy_ && users_data_.empty()) users_data_ = why_policy_stays();
      return users_data_;
    };
    if (!trials_) trials_.emplace(with_short_requests(cluster_), users_data);
    report = trials_->measure(std::move(settings));
  } catch (const ScratchTaken& taken) {
    throw TuneAborted(taken.what());
  } catch (const Failure&) {
    examine_failure();
    throw;
  }
  if (!report.problem.empty() && !report.not_equal) examine_failure();
  return report;
}

void TunedCluster::examine_failure() {
  trials_.reset();
  if (stop_.stopped()) throw Stopped();
  if (!users_data_.empty()) throw PolicyRefused(users_data_);
  Link link(without_load(cluster_));
  if (link.must(admin::ask_members(link.cluster())).settings == settings_) return;
  throw TuneAborted(
      "another command has changed the settings of the cluster, so the results do not compare: run "
      "tune again");
}

}  // namespace sluice::tools
