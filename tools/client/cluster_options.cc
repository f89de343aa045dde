#include "tools/client/cluster_options.h"

#include "engine/client/login.h"
#include "tools/cli/errors.h"

namespace sluice::tools {

void ClusterOptions::declare_nodes(OptionSet& options) {
  options.list("cluster", cluster, "HOST:PORT,...",
               "addresses of the nodes; if one of them can be reached, it names the others");
  options.require("cluster");
  login.declare(options);
}

void ClusterOptions::declare(OptionSet& options) {
  declare_nodes(options);
  options.text("cluster-id", cluster_id, "NAME",
               "name of the cluster; other clusters are refused (default: the cluster of the first "
               "node that answers)");
}

void ClusterOptions::declare_for_changes(OptionSet& options) {
  declare_nodes(options);
  options.text(
      "cluster-id", cluster_id, "NAME",
      "name of the cluster, as in 'sluice serve'; nodes of another cluster refuse changes");
  options.require("cluster-id");
}

void ClusterOptions::declare_for_writers(OptionSet& options) {
  declare_nodes(options);
  options.text("cluster-id", cluster_id, "NAME",
               "name of the cluster, as in 'sluice serve'; nodes of another cluster refuse changes "
               "(default: the name that the nodes at --cluster give)");
}

void ClusterOptions::declare_timeout(OptionSet& options) {
  options.number("timeout-ms", timeout_ms, {1, 3'600'000},
                 "longest time for an operation, in milliseconds");
}

void ClusterOptions::declare_batch_bytes(OptionSet& options) {
  options.size("batch-bytes-max", batch_bytes_max, {4096, 16u << 20},
               "largest batch to send; an entry must fit in it; the cluster may allow less");
}

void ClusterOptions::declare_compression(OptionSet& options) {
  options.choice("compression", compression, {"none", "lz4", "zstd"},
                 "compress each batch; lz4 is faster, zstd saves more. Readers need no option");
}

Codec codec_named(const std::string& name) {
  if (name == "none") return Codec::kNone;
  return name == "lz4" ? Codec::kLz4 : Codec::kZstd;
}

client::Options client_options(const ClusterOptions& cluster) {
  client::Options options{.nodes = cluster.cluster,
                          .cluster_name = cluster.cluster_id,
                          .from_operator = cluster.from_operator,
                          .batch_bytes_max = cluster.batch_bytes_max,
                          .inflight_bytes_max = cluster.inflight_bytes_max,
                          .credentials = cluster.login.credentials(),
                          .compression = codec_named(cluster.compression)};
  if (const auto login = client::Login::open(options.credentials); !login)
    throw UsageError(login.error());
  return options;
}

}  // namespace sluice::tools
