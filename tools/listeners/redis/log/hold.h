// The two takeovers of an import that follows a running Redis. Their term is 0, which no entry has.
//
// 1. A hold counts in a store that was never written, and in one that is held. It empties the
// store.
// 2. While it lasts, no node's takeover counts, so nobody serves. Only pieces with its id count: an
//    RDB file, and then the stream of the source.
// 3. A release with its id ends it. The data stays, and there is no takeover.
#pragma once

#include <cstdint>
#include <string_view>

#include "tools/listeners/redis/log/entry.h"

namespace sluice::redis {

inline constexpr std::string_view kHoldAddress = "hold", kReleaseAddress = "release";

[[nodiscard]] inline bool is_hold(const Takeover& takeover) {
  return takeover.term == 0 && takeover.address == kHoldAddress;
}
[[nodiscard]] inline bool is_release(const Takeover& takeover) {
  return takeover.term == 0 && takeover.address == kReleaseAddress;
}

/// It keeps what `last` says of the cluster's Redis, for the next import.
[[nodiscard]] inline Takeover make_hold(std::uint64_t id, const Takeover& last) {
  return {.id = id,
          .databases = last.databases,
          .server = last.server,
          .address = std::string(kHoldAddress)};
}
[[nodiscard]] inline Takeover make_release(std::uint64_t id) {
  return {.id = id, .address = std::string(kReleaseAddress)};
}

}  // namespace sluice::redis
