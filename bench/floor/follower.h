// A follower: one large receive, one write for all that is at hand, one answer for all that became
// durable.
#pragma once

#include <nlohmann/json.hpp>

#include "bench/floor/byte_ring.h"
#include "bench/floor/disk.h"
#include "bench/floor/options.h"
#include "bench/floor/uring.h"

namespace sluice::floor {

class Follower {
 public:
  /// Prepares the disk; connect to the leader only then.
  explicit Follower(const Options& options);

  /// Serves the leader until it closes the connection. Returns counts of the whole run. Throws
  /// std::runtime_error if a batch is not the next one or not what its checksum says.
  nlohmann::ordered_json run(int socket);

 private:
  Options options_;
  ByteRing stream_;
  Disk disk_;
  Uring uring_;
};

}  // namespace sluice::floor
