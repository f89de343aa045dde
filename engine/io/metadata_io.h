// What an Io over a real filesystem offers for the filesystem's metadata. Other kinds of Io lack
// it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "engine/io/io.h"

namespace sluice::io {

class MetadataIo {
 public:
  /// Returns nullptr if `io` is no MetadataIo.
  [[nodiscard]] static MetadataIo* of(Io& io) { return dynamic_cast<MetadataIo*>(&io); }

  /// Calls that run on the loop's thread, such as close() and file_size(), can wait for the
  /// filesystem. These are the ones that took kSlowCallNs or longer.
  struct SlowCalls {
    std::uint64_t sum_us2 = 0;  // of the squares of their times
    std::uint64_t sum_ns = 0;
  };
  static constexpr std::uint64_t kSlowCallNs = 100'000'000;
  [[nodiscard]] virtual SlowCalls slow_calls() const = 0;

  /// True if a rename or an overwrite in this directory needs free space for metadata: on btrfs.
  [[nodiscard]] virtual bool needs_metadata_space(const char* directory) = 0;
  /// Begins to make a file that takes about `size_bytes` of the space for metadata. It gets its
  /// name when it is whole. One at a time.
  virtual void begin_metadata_file(std::string path, std::size_t size_bytes) = 0;
  /// 0 or -errno. Nothing: the file is not done yet.
  [[nodiscard]] virtual std::optional<std::int32_t> metadata_file_result() = 0;

 protected:
  ~MetadataIo() = default;
};

}  // namespace sluice::io
