// Decides from when on the end of a certificate is worth a warning. For .cc files only.
#pragma once

#include <cstdint>
#include <span>

#include "engine/tls/openssl.h"

namespace sluice::tls {

/// Returns the beginning of the last quarter of a lifetime, or of its last 14 days if that is
/// later. Programs that renew certificates usually do so when a third is left. Only the
/// certificates that end at `end_s` count. Both times are in seconds since 1970.
[[nodiscard]] std::uint64_t warning_time(std::span<const Owned<X509>> chain,
                                         std::span<const Owned<X509>> authorities,
                                         std::uint64_t end_s);

}  // namespace sluice::tls
