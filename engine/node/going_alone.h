// The first step of `sluice recover` and `sluice salvage`: each stream takes back what a cut has
// set aside (engine/group/take_back.h), and notices name the entries that are lost.
#pragma once

#include <string>

#include "engine/io/io.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

/// Blocks. Returns what is wrong, in one line for people, or nothing.
[[nodiscard]] std::string take_back_streams(io::Io& io, ShardOptions options);

}  // namespace sluice::shard
