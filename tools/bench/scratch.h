// Groups that a measurement creates on a running cluster, and deletes again.
//
//   settings.report.embedded = false;
//   settings.scratch = std::make_shared<ScratchGroups>(settings.target, settings.report.groups);
//   check_settings(settings);
//   run_bench(settings);  // any number of times, with up to that many groups
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <mutex>
#include <set>
#include <span>
#include <thread>
#include <vector>

#include "tools/bench/scratch_lock.h"
#include "tools/cli/errors.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/link.h"

namespace sluice::tools {

/// A run needs a scratch group that somebody has taken over (scratch_mark.h).
struct ScratchTaken : Failure {
  using Failure::Failure;
};

/// While it lives, a first SIGINT or SIGTERM only sets stopped(), so that the destructor runs. The
/// groups of a process that is killed stay until the next ScratchGroups of any process.
class ScratchGroups {
 public:
  /// Deletes the groups of killed runs (leftovers.h), then creates `count` groups. A cluster with
  /// one group first gets an ordinary group 1. It names all these on stderr. It needs the right
  /// `admin`. Throws Failure, Stopped, UsageError.
  ScratchGroups(ClusterOptions cluster, std::uint32_t count);
  /// Deletes the groups, except those that somebody has taken over. If that fails, it warns on
  /// stderr.
  ~ScratchGroups();

  /// In rising order.
  [[nodiscard]] const std::vector<GroupId>& groups() const { return groups_; }
  /// True if a signal came since the constructor began.
  [[nodiscard]] bool stopped() const { return stop_.stopped(); }
  /// Asks the cluster, and throws unless the first `count` groups are still scratch groups:
  /// ScratchTaken, or Failure if it cannot tell.
  void check_owned(std::size_t count) const;
  /// Throws ScratchTaken if one of the first `count` groups is known to be taken over. It asks
  /// nobody: the heartbeat finds that out, usually within a second.
  void throw_if_taken(std::size_t count) const;

 private:
  void create(admin::Cluster& cluster, std::uint32_t count);
  void mark(admin::Cluster& cluster, std::span<const GroupId> groups) const;
  void beat(const std::stop_token& stop) const;
  [[nodiscard]] std::vector<GroupId> not_taken() const;
  /// A quick look at the named nodes, which may lag.
  [[nodiscard]] bool may_be_taken(admin::Cluster& cluster) const;
  /// Notes the groups that are taken over, with a warning. Returns those whose state is unknown.
  std::vector<GroupId> find_taken(admin::Cluster& cluster) const;
  void note_taken(const std::vector<GroupId>& groups) const;
  void clean_up() noexcept;

  const StopSignal stop_{[] {}};
  const ClusterOptions cluster_;
  const ScratchRun run_;
  const ScratchLock lock_{run_};
  std::vector<GroupId> groups_;
  mutable std::mutex mutex_;  // for changes of the next two, and for reading `taken_`
  mutable std::set<GroupId> taken_;
  /// A position in `groups_`.
  mutable std::atomic<std::size_t> first_taken_ = std::numeric_limits<std::size_t>::max();
  std::jthread heartbeat_;
};

}  // namespace sluice::tools
