// What an Io over a real filesystem knows of the filesystem's metadata. Other kinds of Io lack it.
#pragma once

#include <cstdint>

#include "engine/io/io.h"

namespace sluice::io {

class MetadataIo {
 public:
  /// Returns nullptr if `io` is no MetadataIo.
  [[nodiscard]] static MetadataIo* of(Io& io) { return dynamic_cast<MetadataIo*>(&io); }

  /// Calls that run on the loop's thread, such as close() and file_size(), can wait for the
  /// filesystem. These are the ones that took kSlowCallNs or longer.
  struct SlowCalls {
    std::uint64_t count = 0;
    std::uint64_t sum_ns = 0;
  };
  static constexpr std::uint64_t kSlowCallNs = 100'000'000;
  [[nodiscard]] virtual SlowCalls slow_calls() const = 0;

 protected:
  ~MetadataIo() = default;
};

}  // namespace sluice::io
