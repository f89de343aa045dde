// Which groups of a running cluster may take a load that stays in them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tools/client/cluster_options.h"
#include "wire/ids.h"

namespace sluice::tools {

/// Why a group must get no load, such as "a partition of the Kafka topic orders".
using GroupUses = std::map<GroupId, std::string>;

/// Returns those of the first `count` groups that hold plain entries. It leaves out the groups
/// that have an owner, a name or options, and deleted ones, and warns of them on stderr. It first
/// waits until the groups have leaders. Throws Failure, Stopped.
///
/// A partition has no owner until a listener has run after `sluice upgrade`, so `kafka_uses` reads
/// Kafka's state. It is called only if the cluster has such a state.
[[nodiscard]] std::vector<GroupId> native_groups(const ClusterOptions& cluster, std::uint32_t count,
                                                 const std::function<GroupUses()>& kafka_uses);

}  // namespace sluice::tools
