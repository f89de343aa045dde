// Groups that a measurement creates on a running cluster, and deletes again.
//
//   settings.report.embedded = false;
//   settings.scratch = std::make_shared<ScratchGroups>(settings.target, settings.report.groups);
//   check_settings(settings);
//   run_bench(settings);  // any number of times, with up to that many groups
#pragma once

#include <cstdint>
#include <thread>
#include <vector>

#include "tools/bench/calls.h"
#include "tools/bench/scratch_lock.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/loop.h"

namespace sluice::tools {

/// While it lives, a first SIGINT or SIGTERM only sets stopped(), so that the destructor runs. The
/// groups of a process that is killed stay until the next ScratchGroups of any process.
class ScratchGroups {
 public:
  /// Deletes the groups of killed runs (leftovers.h), then creates `count` groups. A cluster with
  /// one group first gets an ordinary group 1. It names all these on stderr. It needs the right
  /// `admin`. Throws Failure, Stopped, UsageError.
  ScratchGroups(ClusterOptions cluster, std::uint32_t count);
  /// Deletes the groups. If that fails, it warns on stderr.
  ~ScratchGroups();

  /// In rising order.
  [[nodiscard]] const std::vector<GroupId>& groups() const { return groups_; }
  /// True if a signal came since the constructor began.
  [[nodiscard]] bool stopped() const { return stop_.stopped(); }

 private:
  void create(BenchCalls& calls, std::uint32_t count);
  void mark(BenchCalls& calls, std::vector<GroupId> groups) const;
  void beat(const std::stop_token& stop) const;
  void clean_up() noexcept;

  const StopSignal stop_{[] {}};
  const ClusterOptions cluster_;
  const ScratchRun run_;
  const ScratchLock lock_{run_};
  std::vector<GroupId> groups_;
  std::jthread heartbeat_;
};

}  // namespace sluice::tools
