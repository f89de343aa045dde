// The named standbys of a cluster (wire/standby.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/admin/cluster.h"
#include "wire/standby.h"

namespace sluice::admin {

/// Returns those under whose prefix the user may read, by prefix and name.
Task<Outcome<std::vector<Standby>>> list_standbys(Cluster& cluster);
/// Returns the revision of the catalogue from which on nodes know the standby.
Task<Outcome<std::uint64_t>> set_standby(Cluster& cluster, Standby standby);
/// It is no error if there is none.
Task<Outcome<void>> forget_standby(Cluster& cluster, std::string prefix, std::string name);

}  // namespace sluice::admin
