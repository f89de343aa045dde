// Makes text from another machine safe for a log or a terminal.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace sluice {

/// Returns the size of the first character in bytes. 0: it is no valid UTF-8, or it is a control
/// character, a line break or a change of the writing direction. Precondition: !text.empty().
[[nodiscard]] constexpr std::size_t printable_character_bytes(std::string_view text) {
  const auto first = static_cast<std::uint8_t>(text.front());
  const auto size = static_cast<std::size_t>(std::countl_one(first));
  if (size == 0) return first >= ' ' && first <= '~' ? 1 : 0;
  if (size == 1 || size > 4 || size > text.size()) return 0;
  std::uint32_t code = first & (0x7Fu >> size);
  for (const char next : text.substr(1, size - 1)) {
    if ((next & 0xC0) != 0x80) return 0;
    code = code << 6 | (static_cast<std::uint8_t>(next) & 0x3Fu);
  }
  const std::uint32_t least = size == 2 ? 0xA0 : size == 3 ? 0x800 : 0x1'0000;
  const bool is_valid = code >= least && code <= 0x10'FFFF && (code < 0xD800 || code > 0xDFFF);
  const bool is_layout = code == 0x61C || code == 0x200E || code == 0x200F ||
                         (code >= 0x2028 && code <= 0x202E) || (code >= 0x2066 && code <= 0x2069);
  return is_valid && !is_layout ? size : 0;
}

/// Returns one line of valid UTF-8 with at most `bytes_max` bytes. Other bytes become "\x1b", and a
/// longer text ends with "...". A second call changes nothing. Precondition: bytes_max >= 3.
[[nodiscard]] inline std::string printable(std::string_view text, std::size_t bytes_max) {
  constexpr std::string_view kDigits = "0123456789abcdef", kCut = "...";
  std::string line;
  std::size_t kept = 0;  // if it has to be cut
  while (!text.empty()) {
    const std::size_t size = printable_character_bytes(text);
    if (size == 0) {
      const auto byte = static_cast<std::uint8_t>(text.front());
      line.append("\\x").append(1, kDigits[byte / 16u]).append(1, kDigits[byte % 16u]);
    }
    line += text.substr(0, size);
    text.remove_prefix(std::max<std::size_t>(size, 1));
    if (line.size() > bytes_max) return line.erase(kept).append(kCut);
    if (line.size() + kCut.size() <= bytes_max) kept = line.size();
  }
  return line;
}

/// The limit for the text of a notice.
inline constexpr std::size_t kNoticeBytesMax = 2048;

}  // namespace sluice
