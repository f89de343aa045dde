// What a cluster still knows of its deleted logs, and which of its logs a backup can do without.
#pragma once

#include <map>
#include <set>

#include "tools/backup/survey.h"

namespace sluice::tools::backup {

/// True for a group of `bench` or `tune` that nobody has taken over.
[[nodiscard]] bool is_scratch(const Survey& survey, GroupId group,
                              const client::LogEndOutcome& end);

/// False if is_scratch() need not be asked.
[[nodiscard]] bool may_be_scratch(const Survey& survey, GroupId group);

/// Returns for each of these deleted groups the last entry that a backup should have; 0: none. A
/// group is left out if no node remembers it. Throws as Endpoint::run().
[[nodiscard]] std::map<GroupId, Index> last_entries_of(Endpoint& at, const Survey& survey,
                                                       const std::set<GroupId>& groups);

/// True if the catalogue says that `bench` or `tune` has created the group.
[[nodiscard]] bool began_as_scratch(const Survey& survey, GroupId group);

}  // namespace sluice::tools::backup
