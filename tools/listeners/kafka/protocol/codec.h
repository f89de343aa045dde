// The basic types of Kafka's protocol. generate.py writes one function code() for each message. It
// names the fields in their order, and serves both to read and to write them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/protocol/error_code.h"

namespace sluice::kafka {

/// A kind of request, with the versions that the listener offers.
struct Api {
  std::string_view name;
  std::int16_t key = 0;
  std::int16_t version_min = 0;
  std::int16_t version_max = 0;
  std::int16_t flexible_from = 0;  // the first version with compact lengths and tagged fields
};

using Bytes = std::string;  // null is read as empty
using Uuid = std::array<std::uint8_t, 16>;
using Slice = std::span<const std::byte>;

[[nodiscard]] inline Slice slice_of(std::string_view text) {
  return std::as_bytes(std::span(text));
}
[[nodiscard]] inline std::string_view text_of(Slice slice) {
  return {reinterpret_cast<const char*>(slice.data()), slice.size()};
}

/// Record batches. The codec copies only small ones. After reading there is at most one slice.
struct Records {
  std::vector<Slice> slices{};
};

/// A written message. Its large records stay where they are.
struct Encoded {
  struct Insert {
    std::size_t at = 0;  // in `bytes`
    Slice slice{};
  };
  std::string bytes{};
  std::vector<Insert> inserts{};
  std::size_t inserted_bytes = 0;

  [[nodiscard]] std::size_t size_bytes() const { return bytes.size() + inserted_bytes; }
  /// Calls `take` with each part of the message, in order. No part is empty.
  template <class Take>
  void for_each_slice(Take take) const {
    std::size_t done = 0;
    for (const Insert& insert : inserts) {
      if (insert.at > done) take(slice_of(bytes).subspan(done, insert.at - done));
      take(insert.slice);
      done = insert.at;
    }
    if (bytes.size() > done) take(slice_of(bytes).subspan(done));
  }
  /// Returns a copy of the whole message.
  [[nodiscard]] std::string joined() const;
};

/// Reads or writes one message. After malformed input, ok() is false, and all values read as zero.
class Codec {
 public:
  /// The most elements that the arrays of one message have together. An element takes one byte or
  /// more in a request, and up to 120 in memory.
  static constexpr std::size_t kElementsMax = 200'000;

  Codec(Slice input, std::int16_t version, bool flexible)
      : input_(input), version_(version), flexible_(flexible) {}
  /// Appends to `output`.
  Codec(Encoded& output, std::int16_t version, bool flexible)
      : output_(&output), version_(version), flexible_(flexible) {}

  [[nodiscard]] bool reads() const { return output_ == nullptr; }
  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool in(int first, int last) const { return version_ >= first && version_ <= last; }
  /// Returns the bytes that were not read yet.
  [[nodiscard]] Slice rest() const { return input_; }

  [[nodiscard]] std::size_t elements_read() const { return elements_; }

  /// Writes `value`, or returns the next number.
  std::uint64_t integer(std::uint64_t value, std::size_t size_bytes);
  /// Writes `value`, or returns the next length. -1 means null. `size_bytes` is the size of the
  /// length in versions that are not flexible.
  std::int64_t length(std::int64_t value, std::size_t size_bytes);
  /// As length(), for an array.
  std::int64_t count(std::int64_t value);
  /// Writes `value`, or reads `size_bytes` into it.
  void text(std::string& value, std::int64_t size_bytes);
  void records(Records& value);
  /// Writes that there are none, or skips them.
  void tagged_fields();
  struct Tagged {
    std::uint32_t tag = 0;
    bool is_in_version = false;
    bool is_set = false;  // it differs from its default
    std::function<void()> code;
  };
  /// Writes those that are set. Or reads these, and skips all others. Their tags ascend.
  void tagged_fields(std::initializer_list<Tagged> known);
  void refuse() { ok_ = false, input_ = {}; }

 private:
  Slice take(std::uint64_t size_bytes);
  std::uint32_t varint(std::uint32_t value);

  Slice input_{};
  Encoded* output_ = nullptr;
  std::size_t elements_ = 0;
  std::int16_t version_;
  bool flexible_;
  bool ok_ = true;
};

void code(Codec& codec, bool& value);
void code(Codec& codec, std::int8_t& value);
void code(Codec& codec, std::int16_t& value);
void code(Codec& codec, std::int32_t& value);
void code(Codec& codec, std::int64_t& value);
void code(Codec& codec, double& value);
void code(Codec& codec, ErrorCode& value);
void code(Codec& codec, Uuid& value);
/// Writes at most 32,767 bytes of a string.
void code(Codec& codec, std::string& value);
/// Before the version `null_from`, null is written as empty. The same holds for an array.
void code(Codec& codec, std::optional<std::string>& value, int null_from);
void code_bytes(Codec& codec, Bytes& value);
inline void code(Codec& codec, Records& value) { codec.records(value); }

template <class Element>
void code_elements(Codec& codec, std::vector<Element>& value, std::int64_t count) {
  if (codec.reads()) value = std::vector<Element>(count > 0 ? static_cast<std::size_t>(count) : 0);
  for (Element& element : value) code(codec, element);
}

template <class Element>
void code(Codec& codec, std::vector<Element>& value) {
  code_elements(codec, value, codec.count(std::ssize(value)));
}

template <class Element>
void code(Codec& codec, std::optional<std::vector<Element>>& value, int null_from) {
  const std::int64_t none = codec.in(0, null_from - 1) ? 0 : -1;
  const std::int64_t count = codec.count(value ? std::ssize(*value) : none);
  if (codec.reads() && count >= 0) value.emplace();
  if (value) code_elements(codec, *value, count);
}

/// A struct that may be null follows one byte: 1, or -1 for null.
template <class Struct>
void code(Codec& codec, std::optional<Struct>& value, int null_from) {
  std::int8_t presence = value ? 1 : -1;
  if (codec.in(0, null_from - 1)) {
    Struct blank{};
    if (!value && codec.reads()) value = blank;
    return code(codec, value ? *value : blank);
  }
  code(codec, presence);
  if (codec.reads() && presence >= 0) value = Struct{};  // clang refuses emplace() for a nested one
  if (value) code(codec, *value);
}

/// Reads a message without its header. Returns false if it is malformed. Bytes after its end are
/// ignored, as Kafka does.
template <class Message>
[[nodiscard]] bool decode(Slice input, std::int16_t version, Message& message) {
  Codec codec(input, version, version >= Message::kApi.flexible_from);
  code(codec, message);
  return codec.ok();
}

/// Appends a message without its header.
template <class Message>
void encode(const Message& message, std::int16_t version, Encoded& output) {
  Codec codec(output, version, version >= Message::kApi.flexible_from);
  code(codec, const_cast<Message&>(message));  // writing changes nothing
}

}  // namespace sluice::kafka
