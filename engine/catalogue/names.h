// The rules for the names that the catalogue has until `sluice upgrade`, and for the place of the
// directory that has them afterwards (engine/names/README.md).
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

/// The directory may have lost names, or may name groups that have lost theirs.
void distrust_directory(Catalogue& catalogue);
/// Errors of these two: one line for people.
[[nodiscard]] std::expected<Changed, std::string> assign_directory(Catalogue now,
                                                                   const Change& change);
[[nodiscard]] std::expected<Changed, std::string> finish_directory(Catalogue now, GroupId group);

}  // namespace sluice::catalogue
