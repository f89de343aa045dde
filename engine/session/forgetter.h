// Deletes names on the condition that the offsets group has got no record since they were chosen.
// So it cannot hit a consumer that has just joined.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "engine/client/producer.h"
#include "engine/session/offsets_log.h"

namespace sluice::session {

class Forgetter {
 public:
  using Names = std::vector<std::string>;
  /// `now_ns` is by the leader's clock, so that a wrong clock here deletes nothing.
  using Choose = std::function<Names(const Ledger& ledger, std::uint64_t now_ns)>;

  Forgetter(Cluster& cluster, OffsetsLog& log) : cluster_(cluster), log_(log) {}

  /// Deletes names until `choose` returns none, and returns them. It chooses again if another
  /// record comes first. Precondition: the earlier call has ended, and the log knows its group.
  /// The task must end or be destroyed before the cluster closes.
  Task<Outcome<Names>> forget(Choose choose);

 private:
  Task<Outcome<void>> open_epoch();
  Task<Names> send(Names names, EntryId last);

  Cluster& cluster_;
  OffsetsLog& log_;
  std::optional<client::Producer> producer_;
};

}  // namespace sluice::session
