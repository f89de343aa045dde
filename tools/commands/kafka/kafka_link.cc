#include "tools/commands/kafka/kafka_link.h"

#include "tools/cli/errors.h"
#include "tools/listeners/kafka/control/state_group.h"

namespace sluice::tools {
namespace {

GroupId existing_state_group(kafka::Cluster& cluster) {
  if (const auto group = kafka::find_state_group(cluster)) return *group;
  throw Failure(
      "the cluster has no topics: start its nodes with 'sluice kafka', or with --kafka HOST:PORT");
}

}  // namespace

client::Options kafka_client_options(const ClusterOptions& options) {
  return {.nodes = options.cluster,
          .cluster_name = options.cluster_id,
          .from_operator = options.from_operator,
          .credentials = options.login.credentials()};
}

KafkaLink::KafkaLink(const ClusterOptions& options)
    : cluster(kafka_client_options(options), options.timeout_ms),
      store(cluster, existing_state_group(cluster)) {}

}  // namespace sluice::tools
