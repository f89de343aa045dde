// The settings that a sweep tries on a running cluster (wire/settings.h).
//
// 1. A trial lasts for one run. It is short and is renewed, so a killed process leaves it for 15 s.
// 2. It changes the fsync policy only while the cluster has no data of users. Each renewal checks,
//    and so does the end of the trial.
// 3. If another command changes the settings, no further trial is set or renewed.
#pragma once

#include <functional>
#include <mutex>
#include <stop_token>
#include <string>

#include "engine/admin/cluster.h"
#include "tools/bench/settings.h"
#include "wire/settings.h"

namespace sluice::tools {

/// Returns true if the node uses a setting of a trial.
[[nodiscard]] bool uses_a_trial(const client::NodeStatus& node);

class BenchTrials {
 public:
  /// Returns which groups have data of users, or an empty text. Any thread may call it.
  using UsersData = std::function<std::string()>;

  /// Waits for the end of a trial that runs. `users_data` is empty if no trial has an fsync policy.
  /// Throws Failure if the cluster cannot or must not take the trials, and Stopped.
  BenchTrials(const ClusterOptions& cluster, UsersData users_data);

  /// As run_bench(), while all nodes use settings.trial.
  [[nodiscard]] BenchReport measure(BenchSettings settings);

 private:
  /// Returns why the cluster must not get a trial now. `own`: the trial that this process has set,
  /// or null before it begins.
  [[nodiscard]] std::string objection(admin::Cluster& cluster, const ClusterSettings* own) const;
  void check_before_trial();
  void begin(const ClusterSettings& trial);
  void renew(const ClusterSettings& trial, const std::stop_token& stop);
  void end(const ClusterSettings& trial) noexcept;
  void check_after_trial(const ClusterSettings& trial);
  void give_up(const std::string& why);
  void throw_if_given_up();

  const ClusterOptions cluster_;
  const UsersData users_data_;
  ClusterSettings lasting_;  // the cluster's settings at the start
  ClusterSettings expired_;  // the trial of a killed run; the leader may remove it at any time
  std::mutex mutex_;
  std::string given_up_;  // the reason; empty: the trials go on
};

}  // namespace sluice::tools
