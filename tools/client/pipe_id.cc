#include "tools/client/pipe_id.h"

#include <algorithm>
#include <cctype>
#include <cstddef>

#include "tools/cli/json.h"
#include "tools/cli/text.h"

namespace sluice::tools {
namespace {

constexpr std::string_view kSpace = " \t\r\n";

/// Reads a line from the left. Nothing here calls itself, however deep a value is.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : text_(text) {}

  /// Skips spaces, then takes `wanted` if it is next.
  bool take_char(char wanted) {
    at_ = std::min(text_.find_first_not_of(kSpace, at_), text_.size());
    if (at_ == text_.size() || text_[at_] != wanted) return false;
    ++at_;
    return true;
  }
  /// Up to the quote that ends the string whose first quote was taken. Empty: it has no end.
  std::string_view rest_of_string() {
    const std::size_t begin = at_;
    for (; at_ < text_.size(); ++at_) {
      if (text_[at_] == '\\') {
        ++at_;
      } else if (text_[at_] == '"') {
        return text_.substr(begin, ++at_ - begin);
      }
    }
    at_ = text_.size();
    return {};
  }
  /// A value, up to the comma or the brace behind it.
  std::string_view value() {
    at_ = std::min(text_.find_first_not_of(kSpace, at_), text_.size());
    const std::size_t begin = at_;
    for (std::size_t depth = 0; at_ < text_.size(); ++at_) {
      const char c = text_[at_];
      if (c == '"') {
        ++at_;
        (void)rest_of_string();
        --at_;
      } else if (c == '[' || c == '{') {
        ++depth;
      } else if (depth == 0 && (c == ',' || c == '}' || c == ']')) {
        break;
      } else if (c == ']' || c == '}') {
        --depth;
      }
    }
    std::string_view value = text_.substr(begin, at_ - begin);
    value.remove_suffix(value.size() - (value.find_last_not_of(kSpace) + 1));
    return value;
  }

 private:
  std::string_view text_;
  std::size_t at_ = 0;
};

/// A string as of RFC 8259. That allows half a surrogate pair (\ud800), which the JSON library does
/// not.
bool is_string(std::string_view text) {
  if (text.size() < 2 || text.front() != '"' || text.back() != '"' || !is_utf8(text)) return false;
  text = text.substr(1, text.size() - 2);
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (static_cast<unsigned char>(text[i]) < 0x20 || text[i] == '"') return false;
    if (text[i] != '\\') continue;
    if (++i == text.size()) return false;
    if (text[i] == 'u') {
      const std::string_view digits = text.substr(i + 1, 4);
      const auto is_hex = [](unsigned char c) { return std::isxdigit(c) != 0; };
      if (digits.size() != 4 || !std::ranges::all_of(digits, is_hex)) return false;
      i += 4;
    } else if (std::string_view("\"\\/bfnrt").find(text[i]) == std::string_view::npos) {
      return false;
    }
  }
  return true;
}

}  // namespace

std::string raw_id_of(std::string_view line) {
  Scanner scanner(line);
  if (!scanner.take_char('{')) return "null";
  do {
    if (!scanner.take_char('"')) break;
    const std::string_view key = scanner.rest_of_string();
    if (!scanner.take_char(':')) break;
    const std::string_view value = scanner.value();
    if (key == "id\"") return is_string(value) || Json::accept(value) ? std::string(value) : "null";
  } while (scanner.take_char(','));
  return "null";
}

}  // namespace sluice::tools
