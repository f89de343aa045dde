// Numbers and letters in text, whatever the locale.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sluice::system {

/// Returns nothing unless the whole text is such a number. An integer can have another base
/// than 10.
template <class Number = std::uint64_t, class... Base>
[[nodiscard]] std::optional<Number> number_in(std::string_view text, Base... base) {
  Number number{};
  const char* const end = text.data() + text.size();
  const auto [last, error] = std::from_chars(text.data(), end, number, base...);
  if (error != std::errc() || last != end) return std::nullopt;
  return number;
}

/// Changes only the letters of ASCII.
[[nodiscard]] inline std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

}  // namespace sluice::system
