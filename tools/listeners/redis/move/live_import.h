// Follows a running Redis as its replica, until the operator cuts over (docs/redis/migrate.md).
//
//   source -> a Redis on this machine, as a trial -> the log, under a hold -> each node's Redis
//
// The cut-over pauses the source's writes, waits until the log has its offset, and then releases
// the hold. Before that, no node serves, whatever happens to this process.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "engine/client/client.h"
#include "tools/listeners/redis/child/redis_process.h"
#include "tools/listeners/redis/move/source_link.h"

namespace sluice::redis {

struct LiveImportOptions {
  client::Options cluster{};
  GroupId group{};
  std::uint32_t timeout_ms = 0;
  std::function<bool()> is_stopping{};
  std::function<void(const std::string& line)> on_event{};

  // An abort needs none of the rest.
  SourceOptions source{};
  RedisProcessOptions trial{};  // it needs no directory
  bool pauses_source = true;
  std::function<bool()> wants_cut_over{};
  std::function<void(const char* what, std::uint64_t done_bytes, std::uint64_t size_bytes)>
      on_progress{};  // a size of 0 is not known
  std::function<void(std::uint64_t lag_bytes)> on_lag{};
};

/// Returns the number of keys, when a node serves after the cut-over. Throws Error, whose text says
/// in which state the cluster and the source are.
[[nodiscard]] std::uint64_t import_live(const LiveImportOptions& options);

/// Empties a store that is held, and lets it serve. Returns false if it is not held. Throws Error.
bool abort_import(const LiveImportOptions& options);

}  // namespace sluice::redis
