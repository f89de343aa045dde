// A simulated disk with short words, to test the model itself.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "engine/simulator/disk.h"

namespace sluice::sim {

using Bytes = std::vector<std::byte>;
inline constexpr std::size_t kPage = Disk::kPageBytes;
inline constexpr std::size_t kSector = Disk::kSectorBytes;
inline constexpr std::uint32_t kAlways = 1'000'000;
inline constexpr std::uint64_t kSeeds = 300;

/// Bytes that differ from those of every other tag at each position, and from zero.
inline Bytes pattern(std::uint8_t tag, std::size_t size_bytes, std::size_t from = 0) {
  Bytes bytes(size_bytes);
  for (std::size_t i = from; i < from + size_bytes; ++i) {
    bytes[i - from] = static_cast<std::byte>((tag << 4) | ((i * 7 + i / kSector) & 0x0F));
  }
  return bytes;
}

/// A disk with short words.
struct Bench {
  explicit Bench(std::uint64_t seed) : disk(Random(seed, "disk test")) {}

  Disk::FileId open(const std::string& path) {
    const std::int32_t file = disk.open(path, {.create = true});
    EXPECT_GE(file, 0) << path;
    return static_cast<Disk::FileId>(file);
  }
  Disk::FileId directory(const std::string& path) {
    const std::int32_t file = disk.open(path, {.directory = true});
    EXPECT_GE(file, 0) << path;
    return static_cast<Disk::FileId>(file);
  }
  std::int32_t sync(Disk::FileId file) { return disk.end_sync(disk.begin_sync(file)); }
  void sync_names(const std::string& path = "/") {
    const Disk::FileId file = directory(path);
    EXPECT_EQ(sync(file), 0);
    disk.close(file);
  }
  std::int32_t write(Disk::FileId file, const Bytes& bytes, std::uint64_t offset, bool durable) {
    return disk.end_write(disk.begin_write(file, bytes, offset, durable), nullptr);
  }
  /// A file whose name and `pages` pages of tag 0xA are durable.
  Disk::FileId durable_file(const std::string& path, std::size_t pages) {
    const Disk::FileId file = open(path);
    sync_names();
    EXPECT_EQ(write(file, pattern(0xA, pages * kPage), 0, true),
              static_cast<std::int32_t>(pages * kPage));
    return file;
  }
  Bytes sector(const std::string& path, std::size_t number) const {
    return disk.peek(path, number * kSector, kSector);
  }
  Bytes all(const std::string& path) const {
    return disk.peek(path, 0, disk.size(path).value_or(0));
  }

  Disk disk;
};

enum class Fate { kKept, kLost, kTorn, kZeroed, kNone };

/// What became of a sector that held `before` durably and `after` in the cache.
inline Fate fate_of(const Bytes& left, std::span<const std::byte> before,
                    std::span<const std::byte> after) {
  if (std::ranges::equal(left, after)) return Fate::kKept;
  if (std::ranges::equal(left, before)) return Fate::kLost;
  if (std::ranges::all_of(left, [](std::byte b) { return b == std::byte{0}; })) {
    return Fate::kZeroed;
  }
  const auto torn = static_cast<std::size_t>(std::ranges::mismatch(left, after).in1 - left.begin());
  if (torn > 0 && std::ranges::equal(std::span(left).subspan(torn), before.subspan(torn))) {
    return Fate::kTorn;
  }
  return Fate::kNone;
}

inline Fate fate_of(const Bench& bench, const std::string& path, std::size_t sector,
                    std::uint8_t before, std::uint8_t after) {
  const std::size_t at = sector * kSector;
  return fate_of(bench.sector(path, sector), pattern(before, kSector, at),
                 pattern(after, kSector, at));
}

}  // namespace sluice::sim
