// Entries that differ in size: mixed sizes, or the user's own payloads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace sluice::tools {

struct EntryShapes {
  struct Shape {
    std::uint32_t size_bytes = 0;  // of the entry, with the header of BenchPayload
    std::uint32_t offset = 0;      // of the rest of the entry in `payloads`
  };
  std::vector<Shape> shapes;  // never empty; a size is in it as often as its weight says
  std::string payloads;       // empty: the benchmark makes up the bytes

  [[nodiscard]] std::uint64_t mean_bytes() const;
  [[nodiscard]] std::uint64_t bytes_max() const;
};

inline constexpr std::uint64_t kBenchEntryBytesMax = 15u << 20;

/// Each text is SIZE or SIZE:WEIGHT. Throws UsageError.
[[nodiscard]] EntryShapes mixed_sizes(const std::vector<std::string>& texts);

/// Each line of a file is a payload, or each file of a directory, in the order of the names. Empty
/// and hidden ones do not count. Throws UsageError.
[[nodiscard]] EntryShapes read_payloads(const std::string& path);

}  // namespace sluice::tools
