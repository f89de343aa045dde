// The settings of a benchmark.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "tools/bench/groups.h"
#include "tools/bench/payload.h"
#include "tools/bench/report.h"
#include "tools/client/cluster_options.h"

namespace sluice::tools {

class ScratchGroups;
class StopSignal;

/// Returns the options for one client that only asks questions.
[[nodiscard]] inline ClusterOptions without_load(ClusterOptions cluster) {
  cluster.clients = 1;
  cluster.busy_poll_us = 0;
  cluster.compression = "none";
  return cluster;
}

struct BenchSettings {
  /// The settings that the report also shows.
  BenchReport report;
  /// The cluster to measure; its addresses are empty for one of the run's own.
  ClusterOptions target;
  std::string data_dir;           // where the directories of an own cluster are made; empty: chosen
  bool keep = false;              // leave them behind
  std::string into;               // a given cluster: the groups that the user has named
  bool force = false;             // a given cluster: write also behind entries of others
  bool pin = false;               // bind the nodes' threads to cores
  bool recycle = true;            // own cluster: warm up until segments were recycled
  double warm_up_s = 1;           // then, load for so long before measuring
  std::uint64_t start_at_ns = 0;  // of the measurement, since 1970; 0: when it is ready
  bool quiet = false;             // write nothing to stderr
  std::function<void()> on_turn;  // at least every 100 ms, from within; may be empty
  /// A given cluster: the load goes to the first of these groups, and is trimmed as in an own one.
  std::shared_ptr<const ScratchGroups> scratch;
  BenchGroups groups;                         // of a given cluster, without `scratch`
  std::shared_ptr<const EntryShapes> shapes;  // null: all entries have report.entry_bytes
  ClusterSettings trial;                      // that a sweep tries on a given cluster (trials.h)
  const StopSignal* stop = nullptr;  // of the caller, who can get a signal before the run does

  [[nodiscard]] std::uint64_t entry_bytes_max() const {
    return shapes ? shapes->bytes_max() : report.entry_bytes;
  }
  [[nodiscard]] BenchPayload payload(std::uint64_t run_id) const {
    return {run_id, entry_bytes_max(), report.content == "json", shapes};
  }
};

/// Gives many threads smaller segments. With a node's default, three nodes with 16 threads would
/// need 20 GiB of files, and would not have used them once by the end of the warm-up. One or two
/// threads keep the default.
void fit_to_shards(BenchReport& report);

/// The checks that need more than one of the settings; throws UsageError. Sets the limits of the
/// client that follow from them.
void check_settings(BenchSettings& settings);

}  // namespace sluice::tools
