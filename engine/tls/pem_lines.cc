#include "engine/tls/pem_lines.h"

#include <algorithm>
#include <utility>

namespace sluice::tls {
namespace {

constexpr std::string_view kBytesOfOrderMarks = "\xEF\xBB\xBF\xFE\xFF";

bool is_visible(char c) { return c > ' ' && c <= '~'; }

void add_trimmed(PemLine line, std::vector<PemLine>& lines) {
  std::string& text = line.text;
  const auto indent =
      static_cast<std::size_t>(std::ranges::find_if(text, is_visible) - text.begin());
  line.is_indented = text.find_first_not_of(kBytesOfOrderMarks) < indent;
  text.erase(0, indent);
  while (!text.empty() && !is_visible(text.back())) text.pop_back();
  if (!text.empty()) lines.push_back(std::move(line));
}

/// `cat` joins two blocks in one line if the first file has no line end.
void add_line(PemLine line, std::vector<PemLine>& lines) {
  const std::size_t begin = line.text.find("-----BEGIN ");
  if (begin != std::string::npos && line.text.starts_with("-----END ")) {
    add_trimmed({line.text.substr(0, begin), line.number}, lines);
    line.text.erase(0, begin);
  }
  add_trimmed(std::move(line), lines);
}

}  // namespace

// PEM is ASCII, so UTF-16 only adds zeros. Dropping them works for both byte orders, and for a part
// that was appended at any offset.
std::vector<PemLine> pem_lines(std::string_view bytes) {
  std::vector<PemLine> lines;
  PemLine line{.number = 1};
  char previous = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const char c = bytes[i];
    line.is_recoded |= c == '\0';
    if (c == '\0') continue;
    const bool completes_crlf = std::exchange(previous, c) == '\r' && c == '\n';
    if (completes_crlf) continue;
    if (c != '\r' && c != '\n') {
      line.text += c;
      continue;
    }
    const bool is_lone_cr = c == '\r' && i + 1 < bytes.size() && is_visible(bytes[i + 1]);
    line.is_recoded |= is_lone_cr;
    PemLine next{.number = line.number + 1, .is_recoded = is_lone_cr};
    add_line(std::exchange(line, std::move(next)), lines);
  }
  add_line(std::move(line), lines);
  return lines;
}

}  // namespace sluice::tls
