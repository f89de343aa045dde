// Begins the next epoch of a reserved producer (wire/writers.h).
#pragma once

#include <cstdint>

#include "engine/admin/cluster.h"

namespace sluice::admin {

/// The tries of one operation. They share the cluster's time-out.
class Succession {
 public:
  /// `writer`: see client::EpochOptions.
  Succession(Cluster& cluster, GroupId group, ProducerId producer, Sequence writer = {})
      : cluster_(cluster),
        group_(group),
        producer_(producer),
        writer_(writer),
        deadline_ms_(cluster.now_ms() + cluster.timeout_ms()) {}

  /// Returns true if the successor of `newest` has begun. It fails with kFenced if the log has
  /// another newest epoch, which outcome() then has in `expected`.
  Task<bool> begin(ProducerEpoch newest, Sequence first);

  [[nodiscard]] const client::AppendOutcome& outcome() const { return outcome_; }
  /// True if time is left, and a rival came first or the answer was lost.
  [[nodiscard]] bool is_worth_another_try() const;
  [[nodiscard]] std::unexpected<Error> failure() const;

 private:
  Cluster& cluster_;
  GroupId group_;
  ProducerId producer_;
  Sequence writer_;
  std::uint64_t deadline_ms_;
  client::AppendOutcome outcome_;
};

}  // namespace sluice::admin
