// Appends an RDB file to the log of a store that was never written. The file counts with its last
// piece, and then each node loads it. An import that is interrupted changes nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "tools/listeners/redis/child/redis_process.h"
#include "tools/listeners/redis/cluster.h"
#include "tools/listeners/redis/log/entry.h"
#include "tools/listeners/redis/move/rdb_file.h"

namespace sluice::redis {

/// Its functions throw Error.
class Import {
 public:
  /// `trial` needs no directory.
  Import(const std::string& path, RedisProcessOptions trial);

  /// Returns the number of keys.
  std::uint64_t run(Cluster& cluster, const std::function<bool()>& is_stopping);

 private:
  [[nodiscard]] std::uint64_t try_file(const Takeover& takeover,
                                       const std::function<bool()>& is_stopping);
  void append_file(Cluster& cluster, client::Condition condition);

  RdbFile file_;
  const RedisProcessOptions trial_;
};

}  // namespace sluice::redis
