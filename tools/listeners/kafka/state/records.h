// What the encodings of commands and of snapshots share.
#pragma once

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
void code(Codec& codec, LogOffset& value);
void code(Codec& codec, ConsumerOffset& value);
void code(Codec& codec, AbortedRange& value);
void code(Codec& codec, command::Transact& value);

/// Commands, or the records of snapshots.
struct RecordFamily {
  std::string_view magic;
  std::size_t kinds_of_format_1 = 0;  // the first alternatives of its variant
  /// Later kinds have the fields of format 2, but name format 3. Version 0.4.0 would skip an
  /// unknown kind of its own format, for example in a restored backup. At a newer format it stops.
  std::size_t kinds_of_format_2 = 0;
};

/// Returns the oldest format that can express a record. A kind of format 1 that has got a field
/// says in needs_format_2() whether it uses that field.
template <class Variant>
[[nodiscard]] std::uint8_t format_of(const RecordFamily& family, const Variant& record) {
  const auto uses_new_field = [](const auto& fields) {
    if constexpr (requires { fields.needs_format_2(); }) return fields.needs_format_2();
    return false;
  };
  return record.index() >= family.kinds_of_format_1 || std::visit(uses_new_field, record) ? 2 : 1;
}

/// Returns the magic, the format, the position of the variant's alternative, and its fields.
template <class Variant>
[[nodiscard]] std::string encode_record(const RecordFamily& family, const Variant& record) {
  const std::uint8_t format = format_of(family, record);
  Encoded output{.bytes = std::string(family.magic)};
  Codec codec(output, format, /*flexible=*/true);
  codec.integer(record.index() >= family.kinds_of_format_2 ? 3 : format, 1);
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
  auto format = static_cast<std::uint8_t>(bytes[magic.size()]);
  const auto kind = static_cast<std::uint8_t>(bytes[magic.size() + 1]);
  if (format == 3 && kind >= family.kinds_of_format_2 && kind < std::variant_size_v<Variant>)
    format = 2;
  if (format > kStateFormat) return std::unexpected(Unreadable::kNewerFormat);
  if (format == 1 && kind >= family.kinds_of_format_1)
    return std::unexpected(Unreadable::kMalformed);
  Codec codec(std::as_bytes(std::span(bytes.substr(magic.size() + 2))), format, /*flexible=*/true);
  Variant record;
  if (format == 0 || !decode_kind(codec, kind, record) || !codec.ok() || !codec.rest().empty())
    return std::unexpected(Unreadable::kMalformed);
  return record;
}

}  // namespace sluice::kafka
