// One entry of the directory's log (README.md, "The directory's log").
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "wire/ids.h"

namespace sluice::names {

/// Logs store these numbers.
enum class Standing : std::uint8_t {
  kFree = 0,      // only in a record: the name is dropped
  kReserved = 1,  // the group may have the name, or may still get it
  kBound = 2,     // the group had the name
  kMissing = 3,   // a restore or a loss has left the group out; with a version: a hint
};

struct Entry {
  GroupId group{};
  std::uint32_t version = 0;  // Naming::version with which the group takes the name
  Standing standing{};
  std::uint64_t change = 0;  // of this keeper, that gave the name this group and version

  [[nodiscard]] bool is_like(const Entry& other) const {
    return group == other.group && version == other.version;
  }
};

/// It replaces what was known of its name.
struct Record {
  std::string name;
  Entry entry;

  [[nodiscard]] std::size_t size_bytes() const { return 10 + name.size(); }
};

/// The groups that no name has reserved yet.
struct SparePool {
  struct Range {
    std::uint32_t first = 0, end = 0;
    bool operator==(const Range&) const = default;
  };
  std::vector<Range> ranges{};  // rising, and none is empty
  std::uint32_t end = 0;        // behind the last spare that there ever was
  bool operator==(const SparePool&) const = default;
};

struct Page {
  SparePool spares{};
  std::vector<Record> records{};
};

[[nodiscard]] std::vector<std::byte> encode_page(const SparePool& spares,
                                                 std::span<const Record> records);
/// Returns nothing if the bytes make no sense.
[[nodiscard]] std::optional<Page> decode_page(std::span<const std::byte> bytes);

}  // namespace sluice::names
