// A named follower of the logs under a prefix, for which trims and retention wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#pragma GCC visibility push(default)
namespace sluice {

/// The prefix and the name together identify it.
struct Standby {
  static constexpr std::size_t kNameBytesMax = 64;

  std::string prefix{};
  std::string name{};
  /// Each log keeps the records that the standby has not confirmed, up to this size.
  std::uint64_t keep_bytes = 0;

  bool operator==(const Standby&) const = default;
};

}  // namespace sluice
#pragma GCC visibility pop

namespace sluice {

/// Precondition: each prefix and name has at most 255 bytes.
[[nodiscard]] std::vector<std::uint8_t> encode_standbys(std::span<const Standby> standbys);
/// Returns nothing if the bytes are malformed.
[[nodiscard]] std::optional<std::vector<Standby>> decode_standbys(
    std::span<const std::uint8_t> bytes);
/// Returns the rule that the standby's prefix or name breaks, or nullptr.
[[nodiscard]] const char* standby_problem(const Standby& standby);

}  // namespace sluice
