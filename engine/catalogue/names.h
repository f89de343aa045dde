// The rules for the names of groups.
#pragma once

#include <expected>
#include <optional>
#include <string>

#include "engine/catalogue/catalogue.h"

namespace sluice::catalogue {

/// Returns the group that has `change.name` and is not deleted.
[[nodiscard]] std::optional<GroupId> owner_of_name(const Catalogue& now, const Change& change);

/// Gives `group` the name `change.name`, or removes its name. It drops the names of deleted groups.
/// Errors  one line for people.
[[nodiscard]] std::expected<Catalogue, std::string> with_name(Catalogue now, GroupId group,
                                                              const Change& change);

}  // namespace sluice::catalogue
