// A hash whose input nobody can choose to fit a given result.
#pragma once

#include <cstdint>
#include <string_view>

namespace sluice::tls {

/// Returns the first eight bytes of the text's SHA-256.
[[nodiscard]] std::uint64_t short_digest(std::string_view text);

}  // namespace sluice::tls
