#include "tools/listeners/redis/child/resp.h"

#include <charconv>

namespace sluice::redis {
namespace {

constexpr int kDepthMax = 8;

Parsed parse_nested(std::string_view& bytes, Value& value, int depth) {
  const std::size_t end = bytes.find("\r\n");
  if (end == std::string_view::npos) return Parsed::kPartial;
  if (end == 0 || depth > kDepthMax) return Parsed::kMalformed;
  const char type = bytes.front();
  const std::string_view line = bytes.substr(1, end - 1);
  bytes.remove_prefix(end + 2);
  if (type == '+' || type == '-') {
    value = {type == '+' ? Value::Kind::kText : Value::Kind::kError, std::string(line)};
    return Parsed::kWhole;
  }

  std::int64_t number = 0;
  const auto [last, error] = std::from_chars(line.data(), line.data() + line.size(), number);
  if (error != std::errc() || last != line.data() + line.size()) return Parsed::kMalformed;
  if (type == ':') {
    value = {.kind = Value::Kind::kNumber, .number = number};
    return Parsed::kWhole;
  }
  if ((type != '$' && type != '*') || number < -1) return Parsed::kMalformed;
  value = {};
  if (number == -1) return Parsed::kWhole;

  const auto size = static_cast<std::size_t>(number);
  if (type == '$') {
    if (bytes.size() < size + 2) return Parsed::kPartial;
    if (bytes.substr(size, 2) != "\r\n") return Parsed::kMalformed;
    value = {Value::Kind::kText, std::string(bytes.substr(0, size))};
    bytes.remove_prefix(size + 2);
    return Parsed::kWhole;
  }
  value.kind = Value::Kind::kArray;
  while (value.items.size() < size) {
    const Parsed item = parse_nested(bytes, value.items.emplace_back(), depth + 1);
    if (item != Parsed::kWhole) return item;
  }
  return Parsed::kWhole;
}

}  // namespace

const Value& Value::at(std::size_t position) const {
  static const Value kNone;
  return position < items.size() ? items[position] : kNone;
}

Parsed parse_value(std::string_view& bytes, Value& value) {
  std::string_view rest = bytes;
  const Parsed parsed = parse_nested(rest, value, 0);
  if (parsed == Parsed::kWhole) bytes = rest;
  return parsed;
}

std::string encode_command(const std::vector<std::string>& words) {
  std::string out = '*' + std::to_string(words.size()) + "\r\n";
  for (const std::string& word : words) {
    out += '$' + std::to_string(word.size()) + "\r\n" + word + "\r\n";
  }
  return out;
}

std::string info_field(const std::string& info, const std::string& name) {
  const std::size_t line = info.find('\n' + name + ':');
  if (line == std::string::npos) return {};
  const std::size_t begin = line + name.size() + 2;
  return info.substr(begin, info.find('\r', begin) - begin);
}

}  // namespace sluice::redis
