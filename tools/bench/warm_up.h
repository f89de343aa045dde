// The way to recycled segments.
//
// A node's first segments are made while it writes, and each byte of them is written twice (zeros,
// then chunks): that is not how it lives later, when it writes into segments that it had before. So
// a cluster of the benchmark's own is first filled with entries of another load, which live under
// the same retention, until all files that the nodes go on to were segments before. The first
// recycled segment is not enough: the spares behind it may be new. Under this load they get no
// zeros, and small commits into them are slower. The filling gives up at twice the time that the
// first recycled segment took, or after 30 s. It watches the first shard of each node.
//
// The newest entries of the filling are read back from each node, so no follower is behind when the
// load begins. What the filling leaves gives way to the load itself as that grows
// (retention.h). If it were trimmed at once, the nodes would unlink what they have no use for, and
// make it anew in the middle of the measurement.
#pragma once

#include <cstdint>
#include <vector>

#include "tools/bench/loop.h"
#include "tools/bench/retention.h"
#include "tools/bench/settings.h"

namespace sluice::tools {

/// The entries in the groups after the filling.
struct BenchFilling {
  std::vector<BenchRetention::Older> groups;
  std::uint64_t entry_bytes = 1;
};

/// Says in settings.report how far it came, and what was wrong. Throws Failure, Stopped.
[[nodiscard]] BenchFilling recycle_segments(BenchLoop& loop, BenchSettings& settings);

}  // namespace sluice::tools
