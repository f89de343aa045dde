// A running cluster during `sluice tune --cluster`: its present settings and its scratch groups.
//
// Only a trial (bench/trials.h) changes the settings, so a killed process leaves none behind.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "tools/bench/scratch.h"
#include "tools/bench/settings.h"
#include "tools/bench/trials.h"
#include "tools/cli/errors.h"
#include "tools/client/cluster_options.h"
#include "tools/tune/result.h"
#include "wire/settings.h"

namespace sluice::tools {

/// No further measurement may be taken.
struct TuneAborted : Failure {
  using Failure::Failure;
};

/// A measurement needs another fsync policy, and the cluster has users' data.
struct PolicyRefused : Failure {
  using Failure::Failure;
};

class TunedCluster {
 public:
  /// Waits for the end of a killed run's trial, and creates the scratch groups. `groups` is 0 for
  /// one on each thread of a node. Throws Failure, Stopped, UsageError.
  TunedCluster(ClusterOptions cluster, std::uint32_t groups);
  TunedCluster(const TunedCluster&) = delete;
  TunedCluster& operator=(const TunedCluster&) = delete;

  /// The settings of the nodes without a trial. If they differ, these are the first node's, with
  /// the weakest fsync policy.
  [[nodiscard]] const TunePoint& present() const { return present_; }
  [[nodiscard]] std::uint32_t nodes() const { return nodes_; }
  [[nodiscard]] std::uint32_t groups() const;
  /// Returns why the fsync policy must stay as it is, or an empty text.
  [[nodiscard]] std::string why_policy_stays() const;

  /// Runs the benchmark in the scratch groups, while the nodes have the settings of `point`.
  /// Throws Failure, Stopped, TuneAborted, PolicyRefused.
  [[nodiscard]] BenchReport measure(const TunePoint& point, BenchSettings settings);

 private:
  client::MembersOutcome learn_settings();
  /// Throws if a measurement has failed for a reason that also bears on later ones.
  void examine_failure();

  const StopSignal stop_{[] {}};
  const ClusterOptions cluster_;
  TunePoint present_;
  std::uint32_t nodes_ = 0;
  ClusterSettings settings_;           // of the cluster, at the start
  bool changes_policy_ = false;        // the current measurement does
  std::string users_data_;             // that the current measurement has found
  std::optional<BenchTrials> trials_;  // empty after a failure, because it then sets no more trials
  std::shared_ptr<const ScratchGroups> scratch_;
};

}  // namespace sluice::tools
