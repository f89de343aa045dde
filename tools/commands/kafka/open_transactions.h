// Kafka's transactions need the fsync policy `always`, so a weaker one waits for their end.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "tools/client/loop.h"

namespace sluice::tools {

/// All lists are sorted and printable.
struct OpenTransactions {
  /// The transactional ids whose transaction is open or completing, and has a partition that does
  /// not demand `always` by flush.messages=1.
  std::vector<std::string> ids{};
  /// The topics that will refuse transactions under a weak policy. flush.messages=1 prevents that.
  std::vector<std::string> topics{};
  /// Those of `topics` that have had a transaction.
  std::vector<std::string> used_topics{};
};

/// Returns when `ids` is empty and stays so, or with the remaining ones after `patience`. It
/// returns at once if the cluster has no Kafka topics. If transactions are in use, it takes at
/// least 2 seconds.
///
/// Precondition: a trial with ClusterSetting::kNextFsync runs, and lasts until the policy changes.
/// on_wait   Runs about once a second, and can take some seconds longer while a node is down. Its
///           `ids` can be empty. It may throw to end the wait.
/// Errors    Throws std::runtime_error if it cannot read the state, or if the coordinator has not
///           heard of the trial after `patience`.
[[nodiscard]] OpenTransactions wait_for_transactions(
    const ClusterOptions& cluster, std::chrono::milliseconds patience,
    const std::function<void(const OpenTransactions&)>& on_wait);

}  // namespace sluice::tools
