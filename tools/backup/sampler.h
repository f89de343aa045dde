// Verifies a bounded share of the earlier parts in each run. A small backup is read whole. In a
// large one the runs find damage in time, and none of them takes ever longer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tools/backup/parts.h"

namespace sluice::tools::backup {

class Sampler {
 public:
  /// `start` is random, so that separate commands read different parts.
  explicit Sampler(std::uint64_t start) : next_(start) {}

  struct Sample {
    std::size_t parts = 0;  // that were read
    std::vector<std::string> damage{};
  };
  /// Reads some of the first `old_parts` parts, and checks the sizes of all others. The next call
  /// goes on after them. After damage it reads the same ones again, until they are intact.
  [[nodiscard]] Sample verify(Store& store, const Manifest& manifest, std::size_t old_parts);

 private:
  std::uint64_t next_;                // a position, modulo the number of parts
  std::set<std::uint64_t> suspects_;  // the files of the last sample, if it had damage
};

}  // namespace sluice::tools::backup
