// Brings one log of a backup into a running cluster, as a new group. Like a copy, it has other
// indexes and terms, and the sequences of its writers' records stay.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/backup/endpoint.h"
#include "tools/backup/plan.h"

namespace sluice::tools::backup {

struct Imported {
  GroupId group{};
  std::uint64_t entries = 0;
  std::vector<std::string> notes{};  // sentences for the user
};

/// Precondition: the plan has only `source`. A repeated call goes on where a failed one has
/// stopped. Throws Failure.
[[nodiscard]] Imported import_log(Store& store, const Manifest& manifest, const Plan& plan,
                                  GroupId source, Endpoint& at, const std::string& name);

}  // namespace sluice::tools::backup
