// The three copies of the leader's stream: on its own disk, and at two followers.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "bench/floor/disk.h"
#include "bench/floor/link.h"

namespace sluice::floor {

inline constexpr std::size_t kFollowers = 2;

struct Replicas {
  /// The tags from this one on are its own.
  static constexpr std::uint64_t kFirstTag = 4;
  static constexpr std::uint64_t kWrittenTag = kFirstTag + 2 * kFollowers;

  /// Prepares the disk.
  Replicas(const Options& options, const ByteRing& stream) : disk(options, stream, kWrittenTag) {}

  void open(Uring& uring, const std::array<int, kFollowers>& sockets) {
    for (std::size_t i = 0; i < kFollowers; ++i)
      links[i].open(uring, sockets[i], kFirstTag + 2 * i);
  }
  void handle(Uring& uring, std::uint64_t tag, int result, std::uint64_t next_sequence) {
    if (tag >= kWrittenTag) return disk.on_written(tag, result);
    links[(tag - kFirstTag) / 2].handle(uring, tag, result, next_sequence);
  }

  /// Raft §5.3: a majority has the entries below the second of the three positions.
  [[nodiscard]] std::uint64_t committed() const { return positions()[1]; }
  /// All three have the entries below.
  [[nodiscard]] std::uint64_t everywhere() const { return positions()[0]; }
  /// Nobody reads the stream before this position any more.
  [[nodiscard]] std::uint64_t released_end() const {
    return std::min({disk.durable_end(), links[0].sent_end(), links[1].sent_end()});
  }

  Disk disk;
  std::array<Link, kFollowers> links;

 private:
  [[nodiscard]] std::array<std::uint64_t, kFollowers + 1> positions() const {
    std::array all = {disk.durable_sequence(), links[0].acknowledged(), links[1].acknowledged()};
    std::ranges::sort(all);
    return all;
  }
};

}  // namespace sluice::floor
