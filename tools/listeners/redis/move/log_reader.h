// Reads the group of Redis over the network, and decides with a Ledger what counts, as a node does.
// Its functions throw Error.
#pragma once

#include <cstdint>
#include <functional>

#include "tools/listeners/redis/cluster.h"
#include "tools/listeners/redis/log/ledger.h"

namespace sluice::redis {

/// True if a request with this result may succeed when it is repeated.
[[nodiscard]] bool may_pass(Errc code);

/// A read has failed for a reason that may pass.
struct Unanswered : Error {
  using Error::Error;
};

/// Returns the index of the last committed entry with data.
[[nodiscard]] Index read_end(Cluster& cluster);

/// Returns the last takeover of a node among these entries, or that of a snapshot in their place.
/// Its id is 0 if there is none. It does not look whether a hold has refused the takeover.
[[nodiscard]] Takeover read_last_takeover(Cluster& cluster, Index first, Index last);

/// Passes on the committed data entries from `next` on, until `next` is beyond `last`. Returns
/// kNoNode then, or else a node that has trimmed the entry at `next`.
[[nodiscard]] NodeId read_log(Cluster& cluster, Index& next, Index last,
                              const std::function<void(const client::Entry&)>& take);

/// The store has served a write, so it takes no import.
struct Written : Error {
  using Error::Error;
};

/// Returns the takeover or the hold that counts after this entry. Throws Written.
[[nodiscard]] Takeover read_unwritten_takeover(Cluster& cluster, Index last);

/// A store that takes an import.
struct Unwritten {
  Takeover takeover;  // of the primary, or a hold
  client::Condition end{client::Condition::Kind::kLastIs};
};
/// Throws Written, or Error if no node has served the store.
[[nodiscard]] Unwritten read_unwritten(Cluster& cluster);

}  // namespace sluice::redis
