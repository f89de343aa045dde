// Keeps a second copy of the peers' directories in the file DIR/shard-N.peers. A cut of the stream
// can take their records, and the node would then accept a peer that has lost its disk.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/storage/file_replacer.h"
#include "engine/upkeep/context.h"

namespace sluice::upkeep {

class PeerCopy {
 public:
  /// `stored`: what the start has found in the file.
  PeerCopy(Context& context, std::vector<segments::PeerDirectory> stored);

  void tick();
  [[nodiscard]] bool gone() const { return !file_.busy(); }

 private:
  void on_written(std::int32_t result);

  Context& context_;
  std::vector<segments::PeerDirectory> stored_;  // or on their way to the file
  std::uint64_t next_write_ns_ = 0;              // after a failure
  storage::FileReplacer file_;
};

}  // namespace sluice::upkeep
