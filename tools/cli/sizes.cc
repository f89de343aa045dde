#include "tools/cli/sizes.h"

#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <cstddef>
#include <limits>
#include <span>

#include "tools/system/text.h"

namespace sluice::tools {
namespace {

struct Unit {
  const char* name;
  std::uint64_t count;  // of bytes, or of ns
};
constexpr Unit kUnits[] = {
    {"b", 1},
    {"kib", 1ull << 10},
    {"mib", 1ull << 20},
    {"gib", 1ull << 30},
    {"tib", 1ull << 40},
    {"k", 1ull << 10},
    {"m", 1ull << 20},
    {"g", 1ull << 30},
    {"t", 1ull << 40},
    {"kb", 1'000},
    {"mb", 1'000'000},
    {"gb", 1'000'000'000},
};
constexpr Unit kDurations[] = {{"s", 1'000'000'000}, {"ms", 1'000'000}, {"us", 1'000}};
constexpr Unit kAges[] = {{"d", 86'400'000'000'000},
                          {"h", 3'600'000'000'000},
                          {"m", 60'000'000'000},
                          {"s", 1'000'000'000}};

/// Reads a whole number with one of these units. The result is at most `max`.
std::optional<std::uint64_t> parse_with_unit(std::string_view text, std::span<const Unit> units,
                                             std::uint64_t max) {
  const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  const std::optional<std::uint64_t> count = parse_number(text.substr(0, digits));
  for (const Unit& unit : units) {
    if (count && text.substr(digits) == unit.name && *count <= max / unit.count)
      return *count * unit.count;
  }
  return {};
}

}  // namespace

std::optional<std::uint64_t> parse_number(std::string_view text) { return system::number_in(text); }

std::optional<std::uint64_t> parse_size(std::string_view text) {
  const std::size_t digits = text.find_first_not_of("0123456789");
  const std::optional<std::uint64_t> count = parse_number(text.substr(0, digits));
  if (!count || digits == std::string_view::npos) return count;
  std::string name(text.substr(digits));
  if (name.front() == ' ') name.erase(0, 1);
  for (const Unit& unit : kUnits) {
    if (::strcasecmp(name.c_str(), unit.name) != 0) continue;
    if (*count > std::numeric_limits<std::uint64_t>::max() / unit.count) return {};
    return *count * unit.count;
  }
  return {};
}

std::optional<std::uint64_t> parse_duration(std::string_view text) {
  return parse_with_unit(text, kDurations, 3600 * kDurations[0].count);
}

std::optional<std::uint64_t> parse_age(std::string_view text) {
  return parse_with_unit(text, kAges, std::numeric_limits<std::uint64_t>::max());
}

std::string age_text(std::uint64_t ns) {
  for (const Unit& unit : kAges)
    if (ns != 0 && ns % unit.count == 0) return std::to_string(ns / unit.count) + unit.name;
  return fmt::format("{:.3f}s", static_cast<double>(ns) / 1e9);
}

std::string size_text(std::uint64_t bytes) {
  static constexpr Unit kWritten[] = {
      {"TiB", 1ull << 40}, {"GiB", 1ull << 30}, {"MiB", 1ull << 20}, {"KiB", 1ull << 10}};
  for (const Unit& unit : kWritten)
    if (bytes != 0 && bytes % unit.count == 0)
      return std::to_string(bytes / unit.count) + unit.name;
  return std::to_string(bytes);
}

std::string rounded_size(std::uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  double value = static_cast<double>(bytes) / 1024;
  std::size_t unit = 0;
  for (; value >= 1024; ++unit) value /= 1024;
  return fmt::format("{:.1f} {}iB", value, "KMGTPE"[unit]);
}

std::string with_commas(double number) {
  const std::string digits = fmt::format("{:.0f}", number);
  std::string text;
  for (std::size_t i = 0; i < digits.size(); ++i) {
    if (i > 0 && (digits.size() - i) % 3 == 0) text += ',';
    text += digits[i];
  }
  return text;
}

std::string counted(std::uint64_t count, std::string_view what) {
  return fmt::format("{} {}{}", count, what, count == 1 ? "" : "s");
}

}  // namespace sluice::tools
