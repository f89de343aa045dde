#include "tools/cli/text_decoder.h"

#include <cerrno>
#include <cstddef>
#include <cstdint>

#include "tools/cli/errors.h"
#include "tools/cli/text.h"
#include "wire/byte_order_mark.h"

namespace sluice::tools {
namespace {

/// Latin letters in UTF-16 have a zero in every other byte.
bool has_alternating_zeros(std::string_view line) {
  for (std::size_t i = 1; i < line.size(); ++i) {
    if ((line[i] == 0) == (line[i - 1] == 0)) return false;
  }
  return line.size() >= 4;
}

}  // namespace

std::string_view foreign_text_in(std::string_view line, bool is_first) {
  if (is_first && (has_utf16_mark(line) || has_alternating_zeros(line))) return "UTF-16 text";
  if (is_first && line.starts_with(kUtf8Mark)) return "a byte order mark";
  return line.ends_with('\r') ? "CRLF line ends" : "";
}

std::optional<std::string> text_in(std::string_view bytes) {
  std::string text, lines;
  if (!TextDecoder().decode(bytes, /*at_end=*/true, text) || !is_utf8(text) || text.contains('\0'))
    return {};
  lines.reserve(text.size());
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\r' || text[at + 1] != '\n') lines += text[at] == '\r' ? '\n' : text[at];
  }
  return lines;
}

std::string_view why_no_line(std::string_view line) {
  if (!is_utf8(line)) return "it is not in UTF-8 or UTF-16: save the text as UTF-8";
  if (line.substr(0, line.size() - 1).contains('\r'))
    return "it has a CR within it: save the text with LF or CRLF at the end of each line";
  return "";
}

bool TextDecoder::decode(std::string_view piece, bool at_end, std::string& out) {
  held_ += piece;
  if (!is_detected_) detect(at_end);
  if (is_utf16()) return convert(out) && (!at_end || held_.empty());
  if (is_detected_) {
    out += held_;
    held_.clear();
  }
  return true;
}

void TextDecoder::detect(bool at_end) {
  if (!at_end && (held_.size() < 2 || held_ == kUtf8Mark.substr(0, 2))) return;
  is_detected_ = true;
  const bool is_marked = has_utf16_mark(held_);
  if (is_marked || (held_.size() >= 2 && (held_[0] == 0) != (held_[1] == 0))) {
    iconv_t opened = ::iconv_open("UTF-8", is_marked       ? "UTF-16"
                                           : held_[0] == 0 ? "UTF-16BE"
                                                           : "UTF-16LE");
    if (reinterpret_cast<std::intptr_t>(opened) == -1)
      throw Failure("the C library cannot convert UTF-16: save the text as UTF-8");
    utf16_.reset(opened);
  } else if (held_.starts_with(kUtf8Mark)) {
    held_.erase(0, kUtf8Mark.size());
  }
}

bool TextDecoder::convert(std::string& out) {
  char* from = held_.data();
  std::size_t left = held_.size(), room = left / 2 * 3;
  out.resize(out.size() + room);
  char* to = out.data() + out.size() - room;
  const bool is_valid = ::iconv(utf16_.get(), &from, &left, &to, &room) == 0 || errno == EINVAL;
  out.resize(out.size() - room);
  held_.erase(0, held_.size() - left);
  return is_valid;
}

}  // namespace sluice::tools
