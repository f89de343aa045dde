#include "tools/cli/sizes.h"

#include <fmt/format.h>

#include <cstddef>

#include "tools/system/text.h"
#include "wire/units.h"

namespace sluice::tools {
namespace {

struct Unit {
  const char* name;
  std::uint64_t count;  // of bytes, or of ns
};
constexpr Unit kAges[] = {{"d", 86'400'000'000'000},
                          {"h", 3'600'000'000'000},
                          {"m", 60'000'000'000},
                          {"s", 1'000'000'000}};

}  // namespace

std::optional<std::uint64_t> parse_number(std::string_view text) { return system::number_in(text); }

std::optional<std::uint64_t> parse_size(std::string_view text) { return bytes_in(text); }

std::optional<std::uint64_t> parse_duration(std::string_view text) {
  const auto ns = ns_in(text);
  return ns <= 3600 * kAges[3].count ? ns : std::nullopt;
}

std::optional<std::uint64_t> parse_age(std::string_view text) {
  const auto ns = ns_in(text);
  return ns && *ns % kAges[3].count == 0 ? ns : std::nullopt;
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
