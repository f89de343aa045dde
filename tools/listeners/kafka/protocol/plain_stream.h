// Reads the decompressed bytes of a batch from front to back, and keeps only the unread ones.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "tools/listeners/kafka/protocol/decompressor.h"

namespace sluice::kafka {

class PlainStream {
 public:
  /// The arguments are those of Decompressor::run(). The decompressor and the bytes of the batch
  /// must outlive the stream.
  PlainStream(const RecordBatch& batch, Decompressor& decompressor, std::size_t plain_bytes_max,
              std::function<bool()> goes_on)
      : decompressor_(decompressor), goes_on_(std::move(goes_on)) {
    decompressor.open(batch, plain_bytes_max);
  }

  /// Returns the next bytes: at least `size_bytes`, unless the stream ends or fails before. They
  /// are valid until the next call of peek() or skip().
  [[nodiscard]] std::string_view peek(std::size_t size_bytes) {
    while (unread_.size() < size_bytes && !outcome_) {
      decompressor_.drop(decompressor_.plain().size() - unread_.size());
      outcome_ = goes_on_() ? decompressor_.step() : Decompressor::Outcome::kInterrupted;
      unread_ = decompressor_.plain();
    }
    return unread_;
  }

  /// Returns false if the stream has fewer bytes.
  bool skip(std::size_t size_bytes) {
    while (size_bytes > 0 && !peek(1).empty()) {
      const std::size_t part_bytes = std::min(size_bytes, unread_.size());
      unread_.remove_prefix(part_bytes);
      size_bytes -= part_bytes;
    }
    return size_bytes == 0;
  }

  /// Returns the number of skipped bytes.
  [[nodiscard]] std::size_t position() const {
    return decompressor_.written_bytes() - unread_.size();
  }
  /// Returns nothing while the decompressor has more to give.
  [[nodiscard]] std::optional<Decompressor::Outcome> outcome() const { return outcome_; }

 private:
  Decompressor& decompressor_;
  const std::function<bool()> goes_on_;
  std::string_view unread_;  // the end of Decompressor::plain()
  std::optional<Decompressor::Outcome> outcome_;
};

}  // namespace sluice::kafka
