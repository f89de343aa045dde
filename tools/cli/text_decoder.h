// Text files as other systems write them: with a byte order mark, or in UTF-16.
#pragma once

#include <iconv.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace sluice::tools {

/// Returns "UTF-16 text", "a byte order mark" or "CRLF line ends" if a line shows it, else nothing.
[[nodiscard]] std::string_view foreign_text_in(std::string_view line, bool is_first);

/// Turns input that arrives in pieces into UTF-8 without a byte order mark. It knows UTF-16 by its
/// mark, or by a zero in the first two bytes. Other input passes unchanged.
class TextDecoder {
 public:
  /// Appends to `out`. Returns false at invalid UTF-16; `out` then has the text before it.
  [[nodiscard]] bool decode(std::string_view piece, bool at_end, std::string& out);
  [[nodiscard]] bool is_utf16() const { return utf16_ != nullptr; }

 private:
  void detect(bool at_end);
  [[nodiscard]] bool convert(std::string& out);

  bool is_detected_ = false;
  std::unique_ptr<void, int (*)(iconv_t)> utf16_{nullptr, ::iconv_close};
  std::string held_;  // the beginning of a mark or of a character
};

/// Returns a whole file as TextDecoder does, with LF in place of CRLF and of CR. Nothing: it is
/// neither in UTF-8 nor in UTF-16.
[[nodiscard]] std::optional<std::string> text_in(std::string_view bytes);
/// Ends the message about such a file or line.
inline constexpr std::string_view kNoText = "is not text in UTF-8 or UTF-16: save it as UTF-8";

/// Returns why a line that a TextDecoder has made is no line of text, or nothing.
[[nodiscard]] std::string_view why_no_line(std::string_view line);

}  // namespace sluice::tools
