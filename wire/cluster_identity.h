// The identity of a cluster, as people read and write it: 16 hexadecimal digits. Two clusters with
// one name never share it (engine/catalogue/README.md). 0 stands for an unknown identity.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace sluice {

inline constexpr std::size_t kClusterIdentityDigits = 16;

[[nodiscard]] inline std::string cluster_identity_text(std::uint64_t identity) {
  std::string text(kClusterIdentityDigits, '0');
  for (auto at = text.rbegin(); identity != 0; identity /= 16) {
    *at++ = "0123456789abcdef"[identity % 16];
  }
  return text;
}

/// Returns 0 if the text is no identity.
[[nodiscard]] inline std::uint64_t parse_cluster_identity(std::string_view text) {
  std::uint64_t identity = 0;
  if (text.size() != kClusterIdentityDigits) return 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, identity, 16).ptr == end ? identity : 0;
}

/// An unknown identity conflicts with no other.
[[nodiscard]] constexpr bool identities_differ(std::uint64_t one, std::uint64_t other) {
  return one != 0 && other != 0 && one != other;
}

}  // namespace sluice
