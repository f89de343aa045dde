// Reads the group of Redis over the network, and decides with a Ledger what counts, as a node does.
// Its functions throw Error.
#pragma once

#include <cstdint>
#include <functional>

#include "tools/listeners/redis/cluster.h"
#include "tools/listeners/redis/log/ledger.h"

namespace sluice::redis {

/// Applies committed entries from `next` on, until `next` is beyond `last` or `is_done` returns
/// true. Returns kNoNode then, or else a node that has trimmed the entry at `next`.
[[nodiscard]] NodeId apply_log(Cluster& cluster, Index& next, Index last, Ledger& ledger,
                               Ledger::Sink& sink, const std::function<bool()>& is_done);

/// The store has served a write, so it takes no import.
struct Written : Error {
  using Error::Error;
};

/// A store that takes an import.
struct Unwritten {
  Claim claim;  // of the primary, or a hold
  client::Condition end{client::Condition::Kind::kLastIs};
};
/// Throws Written, or Error if no node has served the store.
[[nodiscard]] Unwritten read_unwritten(Cluster& cluster);

}  // namespace sluice::redis
