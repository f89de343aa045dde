// Keeps a state machine away from the offsets group of consumers. The first mark would stop the
// trims of that group permanently, so it waits until the first entry with data has been seen.
#pragma once

#include <algorithm>
#include <span>

#include "engine/group/reserve_use.h"
#include "engine/state/delivery.h"

namespace sluice::state {

class OffsetsGuard {
 public:
  explicit OffsetsGuard(bool has_state) : is_decided_(has_state) {}

  /// Returns false if the first entry with data is a record of engine/session/offsets.fbs.
  [[nodiscard]] bool admits(std::span<const Lease> deliveries) {
    for (const Lease& delivery : deliveries) {
      if (is_decided_) break;
      const auto data = std::ranges::find(delivery->batches, BatchKind::kData, &BatchView::kind);
      if (data == delivery->batches.end()) continue;
      if (group::has_offsets_record(*data)) return false;
      is_decided_ = true;
    }
    return true;
  }
  [[nodiscard]] bool is_decided() const { return is_decided_; }

 private:
  bool is_decided_;
};

}  // namespace sluice::state
