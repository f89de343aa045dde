// Keeps the holds of readers (group/holds.h) from filling the disk, and ends those that are
// overdue.
#pragma once

#include <cstdint>

#include "engine/upkeep/context.h"

namespace sluice::upkeep {

class HoldLimit {
 public:
  explicit HoldLimit(Context& context) : context_(context) {}

  void tick();

 private:
  [[nodiscard]] std::uint64_t bytes_max() const;

  Context& context_;
  std::uint64_t next_ns_ = 0;
  std::uint64_t written_bytes_ = 0;  // by the shard, at the last review
};

}  // namespace sluice::upkeep
