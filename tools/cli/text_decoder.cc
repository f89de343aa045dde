#include "tools/cli/text_decoder.h"

#include <cstddef>

namespace sluice::tools {
namespace {

constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";
constexpr std::string_view kLittleMark = "\xFF\xFE";
constexpr std::string_view kBigMark = "\xFE\xFF";

void append_utf8(std::uint32_t code, std::string& out) {
  constexpr std::uint32_t kLeads[] = {0, 0xC0, 0xE0, 0xF0};
  int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  out += static_cast<char>(kLeads[more] | code >> (6 * more));
  while (more-- > 0) out += static_cast<char>(0x80 | (code >> (6 * more) & 0x3F));
}

/// Latin letters in UTF-16 have a zero in every other byte.
bool has_alternating_zeros(std::string_view line) {
  for (std::size_t i = 1; i < line.size(); ++i) {
    if ((line[i] == 0) == (line[i - 1] == 0)) return false;
  }
  return line.size() >= 4;
}

}  // namespace

std::string_view foreign_text_in(std::string_view line, bool is_first) {
  if (is_first &&
      (line.starts_with(kLittleMark) || line.starts_with(kBigMark) || has_alternating_zeros(line)))
    return "UTF-16 text";
  if (is_first && line.starts_with(kUtf8Mark)) return "a byte order mark";
  return line.ends_with('\r') ? "CRLF line ends" : "";
}

bool TextDecoder::decode(std::string_view piece, bool at_end, std::string& out) {
  held_ += piece;
  if (encoding_ == Encoding::kUnknown) detect(at_end);
  if (is_utf16()) return decode_utf16(out) && (!at_end || held_.empty());
  if (encoding_ == Encoding::kBytes) {
    out += held_;
    held_.clear();
  }
  return true;
}

void TextDecoder::detect(bool at_end) {
  if (!at_end && (held_.size() < 2 || held_ == kUtf8Mark.substr(0, 2))) return;
  encoding_ = Encoding::kBytes;
  if (held_.starts_with(kUtf8Mark)) {
    held_.erase(0, kUtf8Mark.size());
  } else if (held_.starts_with(kLittleMark) || held_.starts_with(kBigMark)) {
    encoding_ = held_.starts_with(kBigMark) ? Encoding::kBig : Encoding::kLittle;
    held_.erase(0, kBigMark.size());
  } else if (held_.size() >= 2 && (held_[0] == 0) != (held_[1] == 0)) {
    encoding_ = held_[0] == 0 ? Encoding::kBig : Encoding::kLittle;
  }
}

bool TextDecoder::decode_utf16(std::string& out) {
  const std::size_t high = encoding_ == Encoding::kBig ? 0 : 1;
  const auto unit_at = [&](std::size_t at) {
    return std::uint32_t{static_cast<unsigned char>(held_[at + high])} << 8 |
           static_cast<unsigned char>(held_[at + 1 - high]);
  };
  std::size_t at = 0;
  for (; at + 2 <= held_.size(); at += 2) {
    std::uint32_t code = unit_at(at);
    if ((code & 0xFC00) == 0xDC00) return false;
    if ((code & 0xFC00) == 0xD800) {
      if (at + 4 > held_.size()) break;
      at += 2;
      if ((unit_at(at) & 0xFC00) != 0xDC00) return false;
      code = 0x10000 + ((code & 0x3FF) << 10 | (unit_at(at) & 0x3FF));
    }
    append_utf8(code, out);
  }
  held_.erase(0, at);
  return true;
}

}  // namespace sluice::tools
