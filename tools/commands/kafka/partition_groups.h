// The groups that hold Kafka's partitions, for commands that must leave them alone.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/client/cluster_options.h"
#include "wire/ids.h"

namespace sluice::tools {

/// Returns those of the first `count` groups that belong to a topic, each with a text that says so.
/// If it cannot read the topics, it returns every group that can be a partition.
[[nodiscard]] std::map<GroupId, std::string> partition_groups(const ClusterOptions& cluster,
                                                              std::uint32_t count);

}  // namespace sluice::tools
