#include "tools/bench/trials.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <exception>
#include <thread>
#include <utility>

#include "engine/admin/members.h"
#include "tools/bench/run.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/members.h"

namespace sluice::tools {
namespace {

constexpr std::uint32_t kTrialLeaseMs = 15'000;
constexpr std::uint64_t kTrialLookMs = 50;
constexpr std::uint64_t kTrialRenewalNs = 3'000'000'000;

admin::SettingsChange trial_of(const ClusterSettings& settings) {
  return {.settings = settings, .trial_ms = kTrialLeaseMs};
}

Task<> await_end_of_trial(admin::Cluster& cluster) {
  constexpr std::uint64_t kPatienceMs = 60'000;
  admin::Retry retry(cluster, kPatienceMs, 4 * kTrialLookMs);
  bool has_said = false;
  do {
    const admin::Survey all = co_await admin::brief_survey(cluster);
    if (std::ranges::none_of(all.nodes, uses_a_trial)) co_return;
    if (!std::exchange(has_said, true))
      fmt::print(stderr, "waiting until the trial settings of another run end\n");
  } while (co_await retry.again());
  throw Failure("--sweep: another command is trying settings: start again when it has ended");
}

}  // namespace

bool uses_a_trial(const client::NodeStatus& node) {
  return std::ranges::any_of(
      node.settings, [](const auto& one) { return one.second.source == SettingSource::kTrial; });
}

BenchTrials::BenchTrials(const ClusterOptions& cluster, UsersData users_data)
    : cluster_(without_load(cluster)), users_data_(std::move(users_data)) {
  Link link(cluster_);
  link.run(await_end_of_trial(link.cluster()));
  const client::MembersOutcome members = link.run(link.cluster().members());
  lasting_ = members.settings;
  expired_ = members.trial;
  if (const std::string why = objection(link.cluster(), nullptr); !why.empty()) throw Failure(why);
  if (link.stopped()) throw Stopped();
}

std::string BenchTrials::objection(admin::Cluster& cluster, const ClusterSettings* own) const {
  if (const std::string data = users_data_ ? users_data_() : ""; !data.empty()) {
    return fmt::format(
        "a sweep of fsync could weaken the durability of other groups: {}. Sweep it on an empty "
        "cluster, or without --cluster",
        data);
  }
  const admin::Members now = cluster.run(admin::ask_members(cluster));
  if (!now) return "cannot read the settings: " + now.error().message;
  const bool is_expected =
      own != nullptr ? now->trial == *own : now->trial.empty() || now->trial == expired_;
  if (now->settings == lasting_ && is_expected) return "";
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
  const Link link(cluster_);
  give_up(objection(link.cluster(), nullptr));
  throw_if_given_up();
  if (link.stopped()) throw Stopped();
}

void BenchTrials::begin(const ClusterSettings& trial) {
  expired_.clear();
  Link link(cluster_);
  const auto outcome = change_settings(link, trial_of(trial));
  if (!outcome.late.empty())
    throw Failure(fmt::format("node {} did not take the settings", outcome.late.front().value()));
}

void BenchTrials::renew(const ClusterSettings& trial, const std::stop_token& stop) try {
  const Link link(cluster_);
  admin::Cluster& cluster = link.cluster();
  for (std::uint64_t set_ns = monotonic_ns();;) {
    cluster.run(cluster.sleep(kTrialLookMs));
    const std::uint64_t now_ns = monotonic_ns();
    // The process may have been suspended. The margin is the longest time of one request.
    if ((now_ns - set_ns) / 1'000'000 + cluster_.timeout_ms > kTrialLeaseMs)
      return give_up("the trial settings may have expired during the run");
    if (stop.stop_requested()) return;
    if (now_ns - set_ns < kTrialRenewalNs) continue;
    if (const std::string why = objection(cluster, &trial); !why.empty()) return give_up(why);
    if (cluster.run(admin::configure(cluster, trial_of(trial)))) set_ns = now_ns;
  }
} catch (const std::exception& error) {
  give_up(error.what());
}

void BenchTrials::end(const ClusterSettings& trial) noexcept try {
  const Link link(cluster_);
  admin::Cluster& cluster = link.cluster();
  if (checked(cluster.run(admin::ask_members(cluster))).trial != trial)
    return give_up(
        "the cluster does not have the trial settings: another command may have changed them");
  (void)checked(cluster.run(admin::configure(cluster, trial_of({}))));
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
