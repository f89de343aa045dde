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
void code(Codec& codec, OptionChange& value);
void code(Codec& codec, command::Announce& value);
void code(Codec& codec, command::StoreGeneration& value);
void code(Codec& codec, command::Commit& value);

/// Returns `magic`, the format, the position of the variant's alternative, and its fields.
template <class Variant>
[[nodiscard]] std::string encode_record(std::string_view magic, const Variant& record) {
  Encoded output{.bytes = std::string(magic)};
  Codec codec(output, kStateFormat, /*flexible=*/true);
  codec.integer(kStateFormat, 1);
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
[[nodiscard]] std::expected<Variant, Unreadable> decode_record(std::string_view magic,
                                                               std::string_view bytes) {
  if (!bytes.starts_with(magic) || bytes.size() < magic.size() + 2)
    return std::unexpected(Unreadable::kMalformed);
  const auto format = static_cast<std::uint8_t>(bytes[magic.size()]);
  const auto kind = static_cast<std::uint8_t>(bytes[magic.size() + 1]);
  if (format > kStateFormat) return std::unexpected(Unreadable::kNewerFormat);
  Codec codec(std::as_bytes(std::span(bytes.substr(magic.size() + 2))), format, /*flexible=*/true);
  Variant record;
  if (format == 0 || !decode_kind(codec, kind, record) || !codec.ok() || !codec.rest().empty())
    return std::unexpected(Unreadable::kMalformed);
  return record;
}

}  // namespace sluice::kafka
