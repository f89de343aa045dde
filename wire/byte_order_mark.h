// The marks with which editors begin a text file.
#pragma once

#include <string_view>

namespace sluice {

inline constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";
inline constexpr std::string_view kUtf16LittleMark = "\xFF\xFE", kUtf16BigMark = "\xFE\xFF";

[[nodiscard]] constexpr std::string_view without_utf8_mark(std::string_view text) {
  return text.substr(text.starts_with(kUtf8Mark) ? kUtf8Mark.size() : 0);
}

[[nodiscard]] constexpr bool has_utf16_mark(std::string_view text) {
  return text.starts_with(kUtf16LittleMark) || text.starts_with(kUtf16BigMark);
}

}  // namespace sluice
