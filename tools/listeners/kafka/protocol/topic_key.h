// Newer versions of Fetch name a topic by its id. The decoded request has a *key* in both cases:
// the name, or a zero byte and the id. No name begins with that byte.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

[[nodiscard]] inline std::string key_of(const Uuid& id) {
  return std::string(1, '\0').append(id.begin(), id.end());
}

/// Returns nothing for a name.
[[nodiscard]] inline std::optional<Uuid> id_in(std::string_view key) {
  Uuid id;
  if (key.size() != 1 + id.size() || key.front() != '\0') return std::nullopt;
  std::ranges::transform(key.substr(1), id.begin(),
                         [](char c) { return static_cast<std::uint8_t>(c); });
  return id;
}

/// The message has the id from the version `id_from` on.
inline void code_topic_key(Codec& codec, std::string& key, int id_from) {
  if (codec.in(0, id_from - 1)) return code(codec, key);
  Uuid id = id_in(key).value_or(Uuid{});
  code(codec, id);
  if (codec.reads()) key = key_of(id);
}

}  // namespace sluice::kafka
