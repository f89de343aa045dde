// Appends an RDB file to the log of a store that was never written. The file counts with its last
// piece, and then each node loads it. An import that is interrupted changes nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "tools/listeners/redis/child/server.h"
#include "tools/listeners/redis/cluster.h"
#include "tools/listeners/redis/log/entry.h"

namespace sluice::redis {

/// Its functions throw Error.
class Import {
 public:
  /// `trial` needs no directory.
  Import(std::string path, ServerOptions trial);

  /// Returns the number of keys.
  std::uint64_t run(Cluster& cluster, const std::function<bool()>& is_stopping);

 private:
  /// The log of a store that was never written.
  struct Unwritten {
    Claim claim;
    client::Condition end{client::Condition::Kind::kLastIs};
  };

  [[nodiscard]] static Unwritten read_log(Cluster& cluster);
  [[nodiscard]] std::uint64_t try_file(const Claim& claim,
                                       const std::function<bool()>& is_stopping);
  void append_file(Cluster& cluster, client::Condition condition);
  /// Valid until the next call.
  [[nodiscard]] std::string_view read_part(std::uint64_t offset, std::size_t size_max);
  [[nodiscard]] bool ends_with_its_checksum();
  void check_unchanged() const;

  const std::string path_;
  ServerOptions trial_;
  Fd file_;
  std::uint64_t size_bytes_ = 0;
  timespec changed_{};
  std::string part_;
};

}  // namespace sluice::redis
