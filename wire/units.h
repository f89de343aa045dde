// Sizes and durations as people type them. A number may have a fraction behind a point, and a space
// may stand before its unit.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace sluice {

/// Returns the bytes of "65536", "512B", "1.5GiB", "10Gi" or "64K" (powers of two), or of "64kB" or
/// "1TB" (powers of ten). Case does not matter.
[[nodiscard]] std::optional<std::uint64_t> bytes_in(std::string_view text);

/// Returns the ns of "500us", "0.5ms", "90s", "5min", "2w", or of falling units such as "1h30m".
[[nodiscard]] std::optional<std::uint64_t> ns_in(std::string_view text);

}  // namespace sluice
