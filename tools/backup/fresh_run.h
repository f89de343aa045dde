// An archive lags behind its cluster. A restore of "the last state" must not miss that rest.
#pragma once

#include <cstdint>

#include "tools/backup/endpoint.h"
#include "tools/backup/parts.h"

namespace sluice::tools::backup {

/// If `manifest` is the archive of this cluster, it becomes one that has all that was acknowledged
/// before the call. Returns false if no such run has come within its period and `patience_ns`.
/// Throws as Endpoint::run() and read_manifest().
[[nodiscard]] bool await_fresh_run(Store& store, Endpoint& at, std::uint64_t patience_ns,
                                   Manifest& manifest);

}  // namespace sluice::tools::backup
