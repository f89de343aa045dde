// Small files beside a stream that hold only numbers (README.md, "Files of numbers").
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "segments/segment_log.h"

namespace sluice::segments {

/// How a process has left its stream: no chunk follows `last_seq`, which lies in `last_epoch`.
struct CleanStop {
  Epoch first_epoch;  // of the process
  Epoch last_epoch;
  ChunkSeq last_seq;
  bool operator==(const CleanStop&) const = default;

  /// True if no later process has taken over the stream.
  [[nodiscard]] bool holds_for(const Manifest& manifest) const {
    return manifest.first == first_epoch;
  }
};

[[nodiscard]] std::vector<std::byte> write_clean_stop(const Options& options,
                                                      const CleanStop& stop);
/// Nothing: the file is damaged, or of another stream.
[[nodiscard]] std::optional<CleanStop> read_clean_stop(std::span<const std::byte> file,
                                                       const Options& options);

[[nodiscard]] std::vector<std::byte> write_peers(const Options& options,
                                                 std::span<const PeerDirectory> peers);
/// None: the file is damaged, or of another stream.
[[nodiscard]] std::vector<PeerDirectory> read_peers(std::span<const std::byte> file,
                                                    const Options& options);

}  // namespace sluice::segments
