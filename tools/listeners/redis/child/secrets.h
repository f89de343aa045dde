// Random values and digests.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sluice::redis {

/// Never 0.
[[nodiscard]] std::uint64_t random_id();
/// Returns 40 hexadecimal digits, as in Redis' replication ids.
[[nodiscard]] std::string random_text();
/// Returns 64 bits of SHA-256.
[[nodiscard]] std::uint64_t salted_digest(std::uint64_t salt, std::string_view text);

}  // namespace sluice::redis
