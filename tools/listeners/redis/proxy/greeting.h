// The first bytes from a node to the forwarding port of the primary's node. It does no IO.
//
//   "SLRF", 2 u8, key u64, asks to hand over u8, the client's address text, the address that it has
//   connected to text
//
// The key comes from the takeover and the cluster, so only readers of the log know it. The primary
// answers kWelcome, or kNotNow before it closes.
//
// After kWelcome, the link carries a client's bytes. The end of its input asks the primary to
// deliver the remaining replies, and to close. After a request to hand over, the primary closes the
// link when all of its clients have their replies.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "tools/listeners/redis/child/resp.h"
#include "tools/listeners/redis/log/fields.h"
#include "tools/listeners/redis/proxy/client_list.h"

namespace sluice::redis {

struct Greeting {
  static constexpr std::string_view kMagic = "SLRF", kWelcome = "\x06", kNotNow = "\x15";
  static constexpr std::size_t kAddressBytesMax = 100, kBytesMax = 256;
  static constexpr std::uint8_t kVersion = 2;

  std::uint64_t key = 0;
  bool asks_to_hand_over = false;
  Endpoints endpoints{};

  [[nodiscard]] std::string encode() const {
    std::string out(kMagic);
    put_number(out, kVersion);
    put_number(out, key);
    put_number(out, std::uint8_t{asks_to_hand_over});
    put_text(out, endpoints.client);
    put_text(out, endpoints.node);
    return out;
  }

  /// With kWhole, removes the greeting from the front of `bytes`.
  [[nodiscard]] Parsed parse(std::string_view& bytes) {
    if (bytes.size() <= kMagic.size()) return Parsed::kPartial;
    FieldReader in(bytes.substr(kMagic.size()));
    if (!bytes.starts_with(kMagic) || in.number<std::uint8_t>() != kVersion)
      return Parsed::kMalformed;
    key = in.number<std::uint64_t>();
    asks_to_hand_over = in.flag();
    endpoints.client = in.text(kAddressBytesMax);
    endpoints.node = in.text(kAddressBytesMax);
    if (!in.ok()) return bytes.size() < kBytesMax ? Parsed::kPartial : Parsed::kMalformed;
    if (std::ranges::any_of(endpoints.client + endpoints.node,
                            [](signed char c) { return c <= ' '; }))
      return Parsed::kMalformed;
    bytes = in.rest();
    return Parsed::kWhole;
  }
};

}  // namespace sluice::redis
