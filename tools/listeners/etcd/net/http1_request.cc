#include "tools/listeners/etcd/net/http1_request.h"

#include <algorithm>

#include "tools/system/text.h"

namespace sluice::etcd::net {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::size_t kChunkLineBytesMax = 1024;

/// Removes the text before `separator`, and the separator. Returns the former.
std::string_view take_until(std::string_view& text, std::string_view separator) {
  const std::string_view front = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), front.size() + separator.size()));
  return front;
}

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \t")));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

bool has_line_break(std::string_view line) {
  return line.find_first_of(kLineEnd) != std::string_view::npos;
}

/// Returns false if the line is invalid.
bool add_field(std::string_view line, RequestHead& head) {
  if (!line.contains(':') || has_line_break(line)) return false;
  std::string name = system::lower_case(take_until(line, ":"));
  const std::string_view value = trimmed(line);
  if (name.empty() || name != trimmed(name)) return false;
  const bool has_length = head.is_chunked || head.content_length;
  if (name == "content-length") {
    head.content_length = system::number_in(value);
    return !has_length && head.content_length;
  }
  if (name == "transfer-encoding") {
    head.is_chunked = true;
    return !has_length && !head.is_version_1_0 && system::lower_case(value) == "chunked";
  }
  if (name == "connection") head.closes |= system::lower_case(value).contains("close");
  if (name == "expect")
    head.expects_continue = !head.is_version_1_0 && system::lower_case(value) == "100-continue";
  head.fields.emplace_back(std::move(name), value);
  return true;
}

}  // namespace

std::optional<RequestHead> parse_head(std::string_view text) {
  RequestHead head;
  std::string_view line = take_until(text, kLineEnd);
  if (has_line_break(line)) return std::nullopt;
  head.method = take_until(line, " ");
  head.target = take_until(line, " ");
  if (!line.starts_with("HTTP/1.")) return std::nullopt;
  head.closes = head.is_version_1_0 = line == "HTTP/1.0";
  while (!text.empty()) {
    // A GET is the last request of its connection, so a probe may be careless with its fields.
    if (!add_field(take_until(text, kLineEnd), head) && head.method != "GET") return std::nullopt;
  }
  return head;
}

BodyReader::BodyReader(const RequestHead& head)
    : left_bytes_(head.content_length.value_or(0)),
      next_(head.is_chunked ? Next::kChunkSize : Next::kNothing) {}

std::string_view BodyReader::take(std::string_view& bytes) {
  while (left_bytes_ == 0 && !is_over() && !is_broken()) {
    if (!bytes.substr(0, kChunkLineBytesMax).contains(kLineEnd)) {
      if (bytes.size() >= kChunkLineBytesMax) next_ = Next::kBroken;
      return {};
    }
    next_ = after_line(take_until(bytes, kLineEnd));
  }
  const std::string_view content = bytes.substr(0, left_bytes_);
  bytes.remove_prefix(content.size());
  left_bytes_ -= content.size();
  return content;
}

BodyReader::Next BodyReader::after_line(std::string_view line) {
  if (has_line_break(line)) return Next::kBroken;
  if (next_ == Next::kChunkEnd) return line.empty() ? Next::kChunkSize : Next::kBroken;
  if (next_ == Next::kTrailer) return line.empty() ? Next::kNothing : Next::kTrailer;
  const std::optional<std::uint64_t> size = system::number_in(trimmed(take_until(line, ";")), 16);
  if (!size) return Next::kBroken;
  left_bytes_ = *size;
  return *size > 0 ? Next::kChunkEnd : Next::kTrailer;
}

}  // namespace sluice::etcd::net
