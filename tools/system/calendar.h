// Dates and times of ISO 8601, as people and programs write them.
#pragma once

#include <cstdint>
#include <ctime>
#include <optional>
#include <string>

namespace sluice::tools {

struct WrittenTime {
  std::tm parts{};           // as written; the date exists
  std::int64_t seconds = 0;  // since 1970. Without an offset, `parts` count as UTC
  std::int64_t fraction_ns = 0;
  bool has_seconds = false;
  bool has_zone = false;
};

/// Reads "2026-12-19", which " 08:30" or "T08:30:15.123" can follow, and then an offset, "Z", "UTC"
/// or "GMT". Empty for every other text, and for dates that do not exist.
[[nodiscard]] std::optional<WrittenTime> parse_written_time(const std::string& text);

/// Returns true if both have the same date and time of the day.
[[nodiscard]] bool is_same_time(const std::tm& a, const std::tm& b);

}  // namespace sluice::tools
