// Writes the committed data of a running cluster as an RDB file. A Redis on this machine gets a
// snapshot and the log after it, as that of a node does, and then saves. A second one loads the
// file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "tools/listeners/redis/child/redis_process.h"
#include "tools/listeners/redis/cluster.h"

namespace sluice::redis {

struct ExportOptions {
  std::string path{};
  RedisProcessOptions server{};  // it needs no directory
  std::function<bool()> is_stopping{};
  /// The checksum of a piece of a snapshot, and that of a snapshot from those of its pieces.
  std::uint64_t (*checksum_of_piece)(std::span<const std::byte>) = nullptr;
  std::uint64_t (*checksum_of_pieces)(std::span<const std::uint64_t>) = nullptr;
};

struct Exported {
  std::uint64_t keys = 0, size_bytes = 0;
  Index index{};     // the file has the writes of the log up to here, at least
  Index compared{};  // there its data had the primary's digest; 0: the log has none to compare
};

/// The file has each write that was acknowledged before the call. Throws Error, and then an older
/// file at the path is unchanged.
[[nodiscard]] Exported export_rdb(Cluster& cluster, const ExportOptions& options);

}  // namespace sluice::redis
