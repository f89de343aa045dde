// A Redis of an import or an export, on the machine of the command. It follows as that of a node
// does. Its functions throw Error, with Redis' own complaint.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/redis/child/redis_process.h"
#include "tools/listeners/redis/error.h"
#include "tools/listeners/redis/move/rdb_file.h"

namespace sluice::redis {

/// Redis has failed on a write of the stream.
struct FailedWrite : Error {
  using Error::Error;
};

class OwnRedis {
 public:
  /// `options` needs no directory.
  OwnRedis(RedisProcessOptions options, std::uint32_t databases);

  /// "redis 7.0"
  [[nodiscard]] const std::string& kind() const { return server_->kind(); }
  /// Throws unless it is the cluster's version.
  void require_kind(const std::string& of_cluster) const;

  /// Call one of these three, once. `what` names the RDB in errors, and `next` returns its parts.
  void load(const std::string& what, std::uint64_t size_bytes,
            const std::function<std::string_view()>& next);
  void load(RdbFile& file, const std::function<bool()>& is_stopping);
  void load_nothing();

  /// Takes whole commands of a replication stream.
  void feed(std::string_view bytes);
  /// Waits until Redis has applied them.
  void catch_up();

  [[nodiscard]] std::uint64_t count_keys();
  /// Returns nothing if its RDB has a type that this program does not know.
  [[nodiscard]] std::optional<std::uint64_t> digest();
  void dump(const std::function<void(std::string_view)>& write);

 private:
  class Directory {
   public:
    Directory();
    ~Directory();
    Directory(const Directory&) = delete;
    Directory& operator=(const Directory&) = delete;

    std::string path;
  };

  void forget_complaint();
  [[nodiscard]] std::string explain(const std::string& step, const std::exception& error);

  const Directory directory_;
  std::uint64_t offset_ = 0;
  std::mutex mutex_;       // guards `complaint_`
  std::string complaint_;  // the first line of its log since the last step
  std::optional<RedisProcess> server_;
};

}  // namespace sluice::redis
