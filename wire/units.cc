#include "wire/units.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <limits>
#include <span>
#include <string>
#include <system_error>

namespace sluice {
namespace {

struct WrittenUnit {
  std::string_view name;
  std::uint64_t count;
};
constexpr WrittenUnit kSizeUnits[] = {{"b", 1},
                                      {"k", 1ull << 10},
                                      {"ki", 1ull << 10},
                                      {"kib", 1ull << 10},
                                      {"kb", 1'000},
                                      {"m", 1ull << 20},
                                      {"mi", 1ull << 20},
                                      {"mib", 1ull << 20},
                                      {"mb", 1'000'000},
                                      {"g", 1ull << 30},
                                      {"gi", 1ull << 30},
                                      {"gib", 1ull << 30},
                                      {"gb", 1'000'000'000},
                                      {"t", 1ull << 40},
                                      {"ti", 1ull << 40},
                                      {"tib", 1ull << 40},
                                      {"tb", 1'000'000'000'000},
                                      {"p", 1ull << 50},
                                      {"pi", 1ull << 50},
                                      {"pib", 1ull << 50},
                                      {"pb", 1'000'000'000'000'000}};
// A capital M could be a month, so these are case-sensitive.
constexpr WrittenUnit kTimeUnits[] = {{"us", 1'000},
                                      {"\u00b5s", 1'000},
                                      {"ms", 1'000'000},
                                      {"s", 1'000'000'000},
                                      {"m", 60'000'000'000},
                                      {"min", 60'000'000'000},
                                      {"h", 3'600'000'000'000},
                                      {"d", 86'400'000'000'000},
                                      {"w", 604'800'000'000'000}};
constexpr std::string_view kDecimalDigits = "0123456789";

struct Amount {
  std::uint64_t value = 0, unit = 0;
};

std::string_view take_front(std::string_view& text, std::size_t size) {
  const std::string_view front = text.substr(0, size);
  text.remove_prefix(front.size());
  return front;
}

/// Takes a number and its unit from the front of `text`. A fraction is rounded down.
std::optional<Amount> take_amount(std::string_view& text, std::span<const WrittenUnit> units) {
  const std::string_view whole = take_front(text, text.find_first_not_of(kDecimalDigits));
  std::string_view fraction;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    fraction = take_front(text, text.find_first_not_of(kDecimalDigits));
    if (fraction.empty()) return {};
  }
  if (text.starts_with(' ')) text.remove_prefix(1);
  const auto unit = std::ranges::find(units, take_front(text, text.find_first_of("0123456789 ")),
                                      &WrittenUnit::name);
  std::uint64_t count = 0;
  if (std::from_chars(whole.data(), whole.data() + whole.size(), count).ec != std::errc() ||
      unit == units.end() || count >= std::numeric_limits<std::uint64_t>::max() / unit->count)
    return {};
  // "1.000" may be a thousand, and no part of a byte is meant.
  if (unit->count == 1 && !fraction.empty()) return {};
  std::uint64_t part = 0;
  for (auto digit = fraction.rbegin(); digit != fraction.rend(); ++digit)
    part = (part + static_cast<std::uint64_t>(*digit - '0') * unit->count) / 10;
  return Amount{count * unit->count + part, unit->count};
}

}  // namespace

std::optional<std::uint64_t> bytes_in(std::string_view text) {
  std::uint64_t bytes = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), bytes);
  if (error == std::errc() && end == text.data() + text.size()) return bytes;
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  std::string_view rest = lower;
  const std::optional<Amount> amount = take_amount(rest, kSizeUnits);
  return amount && rest.empty() ? std::optional(amount->value) : std::nullopt;
}

std::optional<std::uint64_t> ns_in(std::string_view text) {
  for (Amount sum{.unit = std::numeric_limits<std::uint64_t>::max()};;) {
    const std::optional<Amount> next = take_amount(text, kTimeUnits);
    if (!next || next->unit >= sum.unit || sum.value + next->value < sum.value) return {};
    sum = {sum.value + next->value, next->unit};
    if (text.empty()) return sum.value;
    if (text.starts_with(' ')) text.remove_prefix(1);
  }
}

}  // namespace sluice
