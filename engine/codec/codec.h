// Whether this process can compress and decompress batches.
#pragma once

#include <string_view>

#include "wire/ids.h"

namespace sluice::codec {

/// Returns why it cannot, for people; empty if it can. The first call loads the libraries.
[[nodiscard]] std::string_view problem();

/// Returns why a client cannot have this value as its option; empty if it can.
[[nodiscard]] std::string_view problem_with(Codec compression);

}  // namespace sluice::codec
