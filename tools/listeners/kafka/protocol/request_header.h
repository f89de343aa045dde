// The header of a request. On the wire, 4 bytes with the size of header and body come before it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

inline constexpr std::size_t kSizeBytes = 4;

struct RequestHeader {
  std::int16_t key = 0;
  std::int16_t version = 0;
  std::int32_t correlation_id = 0;
  std::string client_id{};
};

/// Reads the fields that all versions have, and removes them from `request`.
[[nodiscard]] inline std::optional<RequestHeader> take_header(Slice& request) {
  RequestHeader header;
  Codec codec(request, 0, /*flexible=*/false);
  code(codec, header.key);
  code(codec, header.version);
  code(codec, header.correlation_id);
  code(codec, header.client_id);
  request = codec.rest();
  return codec.ok() ? std::optional(std::move(header)) : std::nullopt;
}

/// Removes the rest of the header: the tagged fields of a flexible version.
[[nodiscard]] inline bool take_tagged_fields(Slice& request, const Api& api, std::int16_t version) {
  Codec codec(request, version, version >= api.flexible_from);
  codec.tagged_fields();
  request = codec.rest();
  return codec.ok();
}

}  // namespace sluice::kafka
