#include "tools/bench/trials.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <exception>
#include <thread>
#include <utility>

#include "tools/bench/run.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/cluster_settings.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

constexpr std::uint32_t kTrialLeaseMs = 15'000;
constexpr std::uint64_t kTrialLookNs = 50'000'000;
constexpr std::uint64_t kTrialRenewalNs = 3'000'000'000;

client::MembersOptions trial_of(const ClusterSettings& settings) {
  return {.change = client::MembersOptions::Change::kConfigure,
          .settings = settings,
          .trial_ms = kTrialLeaseMs};
}

bool uses_a_trial(const client::NodeStatus& node) {
  return std::ranges::any_of(
      node.settings, [](const auto& one) { return one.second.source == SettingSource::kTrial; });
}

}  // namespace

BenchTrials::BenchTrials(const ClusterOptions& cluster, UsersData users_data)
    : cluster_(without_load(cluster)), users_data_(std::move(users_data)) {
  BenchCalls calls(cluster_);
  wait_until_free(calls);
  const client::MembersOutcome members = calls.members();
  lasting_ = members.settings;
  expired_ = members.trial;
  if (const std::string why = objection(calls, nullptr); !why.empty()) throw Failure(why);
  if (calls.stopped()) throw Stopped();
}

void BenchTrials::wait_until_free(BenchCalls& calls) {
  // New nodes activate their features a moment after their start.
  constexpr std::uint64_t kActivationNs = 3'000'000'000, kPatienceNs = 60'000'000'000;
  const auto takes_none = [](const client::NodeStatus& node) {
    return node.reachable && !has_all(node.active_features, kClusterSettings);
  };
  const std::uint64_t began_ns = monotonic_ns();
  for (bool has_said = false;; calls.pause(4 * kTrialLookNs)) {
    const std::vector<client::NodeStatus> nodes = ask_all_nodes(cluster_).nodes;
    if (calls.stopped()) throw Stopped();
    const std::uint64_t waited_ns = monotonic_ns() - began_ns;
    if (std::ranges::any_of(nodes, takes_none)) {
      if (waited_ns < kActivationNs) continue;
      throw Failure(
          "--sweep: the cluster cannot change its settings while it runs: all nodes need version "
          "0.5.0, and then 'sluice upgrade'");
    }
    if (std::ranges::none_of(nodes, uses_a_trial)) return;
    if (waited_ns > kPatienceNs)
      throw Failure("--sweep: another command is trying settings: start again when it has ended");
    if (!std::exchange(has_said, true))
      fmt::print(stderr, "waiting until the trial settings of another run end\n");
  }
}

std::string BenchTrials::objection(BenchCalls& calls, const ClusterSettings* own) const {
  if (const std::string data = users_data_ ? users_data_() : ""; !data.empty()) {
    return fmt::format(
        "a sweep of fsync could weaken the durability of other groups: {}. Sweep it on an empty "
        "cluster, or without --cluster",
        data);
  }
  const client::MembersOutcome now = calls.members();
  if (now.code != Errc::kOk) return "cannot read the settings: " + calls.why(now.code);
  const bool is_expected =
      own != nullptr ? now.trial == *own : now.trial.empty() || now.trial == expired_;
  if (now.settings == lasting_ && is_expected) return "";
  return "another command has changed the settings of the cluster, so the runs do not compare";
}

BenchReport BenchTrials::measure(BenchSettings settings) {
  check_before_trial();
  const ClusterSettings trial = settings.trial;
  const StopSignal* const stop = settings.stop;
  BenchReport report;
  try {
    begin(trial);
    const std::jthread renewal([&](const std::stop_token& done) { renew(trial, done); });
    settings.on_turn = [this] { throw_if_given_up(); };
    report = run_bench(std::move(settings));
  } catch (...) {
    end(trial);
    check_after_trial(trial);
    // A request that a signal ends throws a plain Failure.
    if (stop != nullptr && stop->stopped()) throw Stopped();
    throw;
  }
  end(trial);
  check_after_trial(trial);
  if (report.problem.empty()) report.problem = given_up_;
  return report;
}

void BenchTrials::check_before_trial() {
  throw_if_given_up();
  BenchCalls calls(cluster_);
  give_up(objection(calls, nullptr));
  throw_if_given_up();
  if (calls.stopped()) throw Stopped();
}

void BenchTrials::begin(const ClusterSettings& trial) {
  expired_.clear();
  const SettingsOutcome outcome =
      change_settings(cluster_, {.settings = trial, .trial_ms = kTrialLeaseMs});
  if (!outcome.late.empty())
    throw Failure(fmt::format("node {} did not take the settings", outcome.late.front().value()));
}

void BenchTrials::renew(const ClusterSettings& trial, const std::stop_token& stop) try {
  BenchCalls calls(cluster_);
  for (std::uint64_t set_ns = monotonic_ns();;) {
    calls.pause(kTrialLookNs);
    const std::uint64_t now_ns = monotonic_ns();
    // The process may have been suspended. The margin is the longest time of one request.
    if ((now_ns - set_ns) / 1'000'000 + cluster_.timeout_ms > kTrialLeaseMs)
      return give_up("the trial settings may have expired during the run");
    if (stop.stop_requested()) return;
    if (now_ns - set_ns < kTrialRenewalNs) continue;
    if (const std::string why = objection(calls, &trial); !why.empty()) return give_up(why);
    if (calls.members(trial_of(trial)).code == Errc::kOk) set_ns = now_ns;
  }
} catch (const std::exception& error) {
  give_up(error.what());
}

void BenchTrials::end(const ClusterSettings& trial) noexcept try {
  BenchCalls calls(cluster_);
  client::MembersOutcome now = calls.members();
  if (now.code == Errc::kOk && now.trial != trial)
    return give_up(
        "the cluster does not have the trial settings: another command may have changed them");
  if (now.code == Errc::kOk) now = calls.members(trial_of({}));
  if (now.code != Errc::kOk) throw Failure(calls.why(now.code));
} catch (const std::exception& error) {
  give_up(fmt::format("the trial settings stay for up to {} s: {}", kTrialLeaseMs / 1000,
                      error.what()));
}

/// Data may have come since the last renewal. The warning also shows if the run has another
/// problem.
void BenchTrials::check_after_trial(const ClusterSettings& trial) try {
  if (!users_data_ || !trial.contains(ClusterSetting::kFsync)) return;
  const std::string data = users_data_();
  if (data.empty()) return;
  const std::string why =
      "a trial of fsync may have weakened the durability of other groups: " + data;
  give_up(why);
  fmt::print(stderr, "WARNING: {}\n", why);
} catch (const std::exception& error) {
  give_up(fmt::format("cannot tell if users' data came during a trial of fsync: {}", error.what()));
}

/// The first reason stays. An empty one changes nothing.
void BenchTrials::give_up(const std::string& why) {
  const std::lock_guard lock(mutex_);
  if (given_up_.empty()) given_up_ = why;
}

void BenchTrials::throw_if_given_up() {
  const std::lock_guard lock(mutex_);
  if (!given_up_.empty()) throw Failure(given_up_);
}

}  // namespace sluice::tools
