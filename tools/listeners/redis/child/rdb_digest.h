// The digest of the data in an RDB. It does no IO, and holds at most one listpack in memory.
//
// Equal data has an equal digest, whatever the server, the encodings and the orders in its hash
// tables are. Nodes of different releases compare it, so a change needs a new kind of Note.
//
// It has the keys, values, times of expiry and functions. It leaves out what Redis does not
// replicate: times of access, a stream's counters and idle consumers, and the times and counts of
// its deliveries. A module's value can have any order, so only its key and type count.
#pragma once

#include <cstdint>
#include <string_view>

#include "tools/listeners/redis/child/rdb_input.h"

namespace sluice::redis {

struct RdbDigest {
  std::uint64_t value = 0;
  std::uint64_t items = 0;  // keys and their elements
};

/// Inserts `before_key` into the input's copy before each key. Throws UnknownRdb.
[[nodiscard]] RdbDigest digest_rdb(RdbInput& input, std::string_view before_key = {});

}  // namespace sluice::redis
