// One request of `sluice init` to a SeedPort.
#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "engine/bootstrap/seed.h"
#include "engine/io/io.h"
#include "engine/tls/context.h"

namespace sluice::bootstrap {

/// With the `token` of an earlier answer, the seed bootstraps the cluster. Runs `io` for up to five
/// seconds. Errors  why no waiting node has answered, for people. A running node gives no answer.
[[nodiscard]] std::expected<Seed, std::string> call_seed(io::Io& io, const std::string& address,
                                                         const tls::Context* certificates,
                                                         std::uint64_t token = 0);

}  // namespace sluice::bootstrap
