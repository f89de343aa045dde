// The rules for the list of standbys.
#pragma once

#include <cstddef>
#include <expected>
#include <string>

#include "engine/catalogue/catalogue.h"

namespace sluice::catalogue {

/// Of the result of encode_standbys(). The rest of a large catalogue suffices for its members.
inline constexpr std::size_t kStandbysBytesMax = 8u << 10;

/// Adds or changes `change.standby`, or removes it if it keeps no bytes.
/// Errors  one line for people.
[[nodiscard]] std::expected<Changed, std::string> set_standby(Catalogue now, const Change& change);

}  // namespace sluice::catalogue
