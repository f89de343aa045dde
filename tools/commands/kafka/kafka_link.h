// Kafka's topics for commands. They use Sluice's own port, so no listener has to run.
#pragma once

#include "tools/client/cluster_options.h"
#include "tools/listeners/kafka/control/admin.h"
#include "tools/listeners/kafka/control/remote_store.h"

namespace sluice::tools {

[[nodiscard]] client::Options kafka_client_options(const ClusterOptions& options);

/// Its constructor and its parts throw std::runtime_error, also if the cluster has no topics yet.
struct KafkaLink {
  explicit KafkaLink(const ClusterOptions& options);

  kafka::Cluster cluster;
  kafka::RemoteStore store;
};

}  // namespace sluice::tools
