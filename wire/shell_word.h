// Quotes a name for a command line that a message shows.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace sluice {

/// Returns `text` as one word of sh(1). A text that means nothing to a shell stays as it is.
[[nodiscard]] inline std::string shell_word(std::string_view text) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_.,:/=@").contains(c);
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string_view("'\\''") : std::string_view(&c, 1);
  return word + "'";
}

}  // namespace sluice
