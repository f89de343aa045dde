#include "tools/listeners/kafka/protocol/codec.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::int64_t kStringBytesMax = std::numeric_limits<std::int16_t>::max();
/// Smaller records are copied: a send takes only 1,024 slices.
constexpr std::size_t kInsertBytesMin = 512;

template <class Number>
void code_number(Codec& codec, Number& value) {
  const std::uint64_t result = codec.integer(static_cast<std::uint64_t>(value), sizeof(Number));
  if (codec.reads()) value = static_cast<Number>(result);
}

std::int64_t string_length(Codec& codec, std::int64_t length) {
  length = codec.length(std::min(length, kStringBytesMax), 2);
  if (length <= kStringBytesMax) return length;
  codec.refuse();
  return 0;
}

}  // namespace

std::string Encoded::joined() const {
  std::string result;
  for_each_slice([&](Slice slice) { result.append(text_of(slice)); });
  return result;
}

Slice Codec::take(std::uint64_t size_bytes) {
  if (size_bytes > input_.size()) {
    refuse();
    return {};
  }
  const Slice result = input_.first(size_bytes);
  input_ = input_.subspan(size_bytes);
  return result;
}

std::uint64_t Codec::integer(std::uint64_t value, std::size_t size_bytes) {
  if (reads()) {
    value = 0;
    for (const std::byte part : take(size_bytes))
      value = value << 8 | std::to_integer<unsigned>(part);
    return value;
  }
  for (std::size_t left = size_bytes; left > 0; --left)
    output_->bytes.push_back(static_cast<char>(value >> (8 * (left - 1))));
  return value;
}

std::uint32_t Codec::varint(std::uint32_t value) {
  if (!reads()) {
    std::uint32_t left = value;
    for (; left >= 0x80; left >>= 7) integer(left | 0x80, 1);
    integer(left, 1);
    return value;
  }
  std::uint64_t result = 0;
  for (unsigned shift = 0; shift < 35; shift += 7) {
    const std::uint64_t part = integer(0, 1);
    result |= (part & 0x7F) << shift;
    if (result >> 32 != 0) break;
    if (part < 0x80) return static_cast<std::uint32_t>(result);
  }
  refuse();
  return 0;
}

std::int64_t Codec::length(std::int64_t value, std::size_t size_bytes) {
  if (flexible_) return std::int64_t{varint(static_cast<std::uint32_t>(value + 1))} - 1;
  const std::uint64_t bits = integer(static_cast<std::uint64_t>(value), size_bytes);
  const std::int64_t result =
      size_bytes == 2 ? static_cast<std::int16_t>(bits) : static_cast<std::int32_t>(bits);
  if (result >= -1) return result;
  refuse();
  return 0;
}

std::int64_t Codec::count(std::int64_t value) {
  const std::int64_t result = length(value, 4);
  if (!reads() || result <= 0) return result;
  elements_ += static_cast<std::size_t>(result);
  if (result <= std::ssize(input_) && elements_ <= kElementsMax) return result;
  refuse();
  return 0;
}

void Codec::text(std::string& value, std::int64_t size_bytes) {
  const auto size = static_cast<std::size_t>(std::max<std::int64_t>(size_bytes, 0));
  if (!reads()) {
    output_->bytes.append(value, 0, size);
    return;
  }
  value = text_of(take(size));
}

void Codec::records(Records& value) {
  if (reads()) {
    if (const std::int64_t size_bytes = length(0, 4); size_bytes > 0)
      value.slices.assign(1, take(static_cast<std::uint64_t>(size_bytes)));
    return;
  }
  std::size_t size_bytes = 0;
  for (const Slice slice : value.slices) size_bytes += slice.size();
  length(static_cast<std::int64_t>(size_bytes), 4);
  for (const Slice slice : value.slices) {
    if (slice.size() < kInsertBytesMin) {
      output_->bytes.append(text_of(slice));
    } else {
      output_->inserts.push_back({output_->bytes.size(), slice});
      output_->inserted_bytes += slice.size();
    }
  }
}

void Codec::tagged_fields() {
  if (!flexible_) return;
  for (std::uint32_t left = varint(0); left > 0 && ok_; --left) {
    varint(0);  // the tag
    take(varint(0));
  }
}

void Codec::tagged_fields(std::initializer_list<Tagged> known) {
  if (!flexible_) return;
  const auto is_written = [](const Tagged& field) { return field.is_in_version && field.is_set; };
  std::uint32_t left = varint(static_cast<std::uint32_t>(std::ranges::count_if(known, is_written)));
  if (!reads()) {
    for (const Tagged& field : known) {
      if (!is_written(field)) continue;
      Encoded value;  // its size comes first
      Encoded* const message = std::exchange(output_, &value);
      field.code();
      output_ = message;
      varint(field.tag);
      varint(static_cast<std::uint32_t>(value.size_bytes()));
      output_->bytes += value.joined();
    }
    return;
  }
  for (; left > 0 && ok_; --left) {
    const auto* const field = std::ranges::find(known, varint(0), &Tagged::tag);
    const Slice value = take(varint(0));
    if (field == known.end() || !field->is_in_version) continue;
    const Slice rest = std::exchange(input_, value);
    field->code();
    if (ok_) input_ = rest;
  }
}

void code(Codec& codec, bool& value) { code_number(codec, value); }
void code(Codec& codec, std::int8_t& value) { code_number(codec, value); }
void code(Codec& codec, std::int16_t& value) { code_number(codec, value); }
void code(Codec& codec, std::int32_t& value) { code_number(codec, value); }
void code(Codec& codec, std::int64_t& value) { code_number(codec, value); }
void code(Codec& codec, ErrorCode& value) { code_number(codec, value); }

void code(Codec& codec, double& value) {
  auto bits = std::bit_cast<std::int64_t>(value);
  code(codec, bits);
  if (codec.reads()) value = std::bit_cast<double>(bits);
}

void code(Codec& codec, Uuid& value) {
  for (std::uint8_t& part : value) code_number(codec, part);
}

void code(Codec& codec, std::string& value) {
  codec.text(value, string_length(codec, std::ssize(value)));
}

void code(Codec& codec, std::optional<std::string>& value, int null_from) {
  const std::int64_t none = codec.in(0, null_from - 1) ? 0 : -1;
  const std::int64_t length = string_length(codec, value ? std::ssize(*value) : none);
  if (codec.reads() && length >= 0) value.emplace();
  if (value) codec.text(*value, length);
}

void code_bytes(Codec& codec, Bytes& value) {
  codec.text(value, codec.length(std::ssize(value), 4));
}

}  // namespace sluice::kafka
