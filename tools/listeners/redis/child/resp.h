// RESP2, for the node's own commands to its Redis.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::redis {

struct Value {
  enum class Kind : std::uint8_t { kNull, kText, kError, kNumber, kArray };
  Kind kind = Kind::kNull;
  std::string text{};
  std::int64_t number = 0;
  std::vector<Value> items{};

  [[nodiscard]] bool is_error() const { return kind == Kind::kError; }
  /// Returns a null value if there is no such item.
  [[nodiscard]] const Value& at(std::size_t position) const;
};

enum class Parsed : std::uint8_t { kWhole, kPartial, kMalformed };

/// With kWhole, removes the value from the front of `bytes`.
[[nodiscard]] Parsed parse_value(std::string_view& bytes, Value& value);

[[nodiscard]] std::string encode_command(const std::vector<std::string>& words);

/// Returns a field of the reply to INFO. It is empty if there is no such field.
[[nodiscard]] std::string info_field(const std::string& info, const std::string& name);

}  // namespace sluice::redis
