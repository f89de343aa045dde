// The leader: writes and sends batches, and counts an entry as committed when two of the three
// processes have it on stable storage. It makes the entries itself, or gets them from a client.
#pragma once

#include <array>
#include <nlohmann/json.hpp>
#include <vector>

#include "bench/floor/byte_ring.h"
#include "bench/floor/load.h"
#include "bench/floor/options.h"
#include "bench/floor/replicas.h"
#include "bench/floor/uring.h"

namespace sluice::floor {

class Leader {
 public:
  /// Prepares the disk.
  explicit Leader(const Options& options);

  void open(const std::array<int, kFollowers>& sockets) { replicas_.open(uring_, sockets); }

  /// Warms up, measures, waits until all three have everything, and reports.
  ///
  /// A batch is closed as soon as anybody can take it: a follower's socket that has nothing in
  /// flight, or the disk. So a slow disk does not make the batches on the wires wait, nor the other
  /// way round.
  nlohmann::ordered_json run(std::vector<Load::Process> processes);

  /// Serves a client until it closes the connection and all three have everything. Returns the
  /// figures of the disk over the whole run.
  nlohmann::ordered_json serve(int socket);

 private:
  void send(Load& load);
  void write(Load& load);

  Options options_;
  ByteRing stream_;
  Replicas replicas_;
  Uring uring_;
};

}  // namespace sluice::floor
