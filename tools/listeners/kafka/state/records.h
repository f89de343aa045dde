// What the encodings of commands and of snapshots share.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "tools/listeners/kafka/protocol/codec.h"
#include "tools/listeners/kafka/state/commands.h"

namespace sluice::kafka {

template <class... Field>
void code_fields(Codec& codec, Field&... field) {
  (code(codec, field), ...);
}

void code(Codec& codec, std::uint32_t& value);
void code(Codec& codec, GroupId& value);
void code(Codec& codec, Term& value);
void code(Codec& codec, TopicFormat& value);
void code(Codec& codec, OptionChange& value);
void code(Codec& codec, command::Announce& value);
void code(Codec& codec, command::StoreGeneration& value);
void code(Codec& codec, command::Commit& value);
void code(Codec& codec, command::BeginEpoch& value);
void code(Codec& codec, LogOffset& value);
void code(Codec& codec, ConsumerOffset& value);
void code(Codec& codec, AbortedRange& value);
void code(Codec& codec, command::Transact& value);

/// Commands, or the records of snapshots.
struct RecordFamily {
  std::string_view magic;
  std::size_t kinds_of_format_1 = 0;  // the first alternatives of its variant
  /// A new kind needs a new format: a program skips an unknown kind of a format that it knows, for
  /// example in a restored backup, but it stops at a newer format.
  std::size_t kinds_of_format_2 = 0;

  [[nodiscard]] constexpr std::uint8_t format_of_kind(std::size_t kind) const {
    if (kind < kinds_of_format_1) return 1;
    return kind < kinds_of_format_2 ? 2 : 3;
  }
};

/// Returns the oldest format that can express a record. A kind that has got a field says in
/// needs_format_2() or needs_format_3() whether it uses that field.
template <class Variant>
[[nodiscard]] std::uint8_t format_of(const RecordFamily& family, const Variant& record) {
  const auto format_of_fields = [](const auto& fields) -> std::uint8_t {
    if constexpr (requires { fields.needs_format_3(); }) {
      if (fields.needs_format_3()) return 3;
    }
    if constexpr (requires { fields.needs_format_2(); }) {
      if (fields.needs_format_2()) return 2;
    }
    return 1;
  };
  return std::max(family.format_of_kind(record.index()), std::visit(format_of_fields, record));
}

/// Returns the magic, the format, the position of the variant's alternative, and its fields.
template <class Variant>
[[nodiscard]] std::string encode_record(const RecordFamily& family, const Variant& record) {
  const std::uint8_t format = format_of(family, record);
  Encoded output{.bytes = std::string(family.magic)};
  Codec codec(output, format, /*flexible=*/true);
  codec.integer(format, 1);
  codec.integer(record.index(), 1);
  // Writing changes nothing.
  std::visit([&](auto& fields) { code(codec, fields); }, const_cast<Variant&>(record));
  return std::move(output.bytes);
}

template <class... Kind>
[[nodiscard]] bool decode_kind(Codec& codec, std::size_t kind, std::variant<Kind...>& record) {
  std::size_t position = 0;
  return ((position++ == kind && (code(codec, record.template emplace<Kind>()), true)) || ...);
}

template <class Variant>
[[nodiscard]] std::expected<Variant, Unreadable> decode_record(const RecordFamily& family,
                                                               std::string_view bytes) {
  const std::string_view magic = family.magic;
  if (!bytes.starts_with(magic) || bytes.size() < magic.size() + 2)
    return std::unexpected(Unreadable::kMalformed);
  const auto format = static_cast<std::uint8_t>(bytes[magic.size()]);
  const auto kind = static_cast<std::uint8_t>(bytes[magic.size() + 1]);
  if (format > kStateFormat) return std::unexpected(Unreadable::kNewerFormat);
  if (format < family.format_of_kind(kind)) return std::unexpected(Unreadable::kMalformed);
  Codec codec(std::as_bytes(std::span(bytes.substr(magic.size() + 2))), format, /*flexible=*/true);
  Variant record;
  if (!decode_kind(codec, kind, record) || !codec.ok() || !codec.rest().empty())
    return std::unexpected(Unreadable::kMalformed);
  return record;
}

}  // namespace sluice::kafka
