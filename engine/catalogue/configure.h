// The rules for a change of the cluster's settings.
#pragma once

#include <expected>
#include <string>

#include "engine/catalogue/catalogue.h"

namespace sluice::catalogue {

/// Returns `now` with the settings of `change`, and still with its revision. A change that is no
/// trial ends the trial, so that it takes effect at once.
/// Errors  one line for people.
[[nodiscard]] std::expected<Changed, std::string> configure(const Catalogue& now,
                                                            const Change& change);

}  // namespace sluice::catalogue
