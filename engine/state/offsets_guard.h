// Keeps a state machine away from the offsets group of consumers. The first mark would stop the
// trims of that group permanently, so it waits until the first entry with data has been seen.
#pragma once

#include <algorithm>
#include <span>
#include <string_view>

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
      if (has_record(*data)) return false;
      is_decided_ = true;
    }
    return true;
  }
  [[nodiscard]] bool is_decided() const { return is_decided_; }

 private:
  /// Sessions write as producers, and neither compress their records nor make them atomic.
  [[nodiscard]] static bool has_record(BatchView batch) {
    if (batch.is_compressed() || batch.is_atomic() || batch.producer() == kNoProducer) return false;
    const std::span<const std::byte> entry = *batch.begin();
    const std::string_view text(reinterpret_cast<const char*>(entry.data()), entry.size());
    // A FlatBuffers buffer begins with the small offset of its root, and its file identifier.
    return text.size() > 8 && text.substr(1, 7) == std::string_view("\0\0\0SLOF", 7);
  }

  bool is_decided_;
};

}  // namespace sluice::state
