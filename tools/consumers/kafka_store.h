// The consumer groups of Kafka's clients (docs/kafka/start.md). Their offsets are shown
// and given as indexes, like those of sessions.
#pragma once

#include <memory>
#include <optional>

#include "tools/client/cluster_options.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// It has no consumers if the cluster never had a listener, or if the user may not read its state.
[[nodiscard]] std::unique_ptr<ConsumerStore> open_kafka_store(const ClusterOptions& cluster);

/// Returns the group that holds their offsets, or nothing if that cannot be found out.
[[nodiscard]] std::optional<GroupId> kafka_offsets_group(const ClusterOptions& cluster);

}  // namespace sluice::tools
