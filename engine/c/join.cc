#include "engine/c/join.h"

#include "engine/admin/cluster.h"
#include "engine/c/boundary.h"
#include "engine/join/join.h"

namespace sluice::c {
namespace {

/// One request for the members, on the caller's thread. Config::start_stopped ends it.
client::MembersOutcome ask_seeds(const Config& config, const std::vector<std::string>& seeds,
                                 const client::MembersOptions& request) {
  const auto opened = admin::Cluster::open({.client = {.nodes = seeds,
                                                       .cluster_name = config.cluster_name,
                                                       .from_operator = true,
                                                       .credentials = {.tls_dir = config.tls_dir}},
                                            .timeout_ms = request.timeout_ms});
  if (!opened) throw Failure(opened.error().code, "join: " + opened.error().message);
  admin::Cluster& cluster = **opened;
  const auto asked = cluster.members(request);
  if (!cluster.run_unless(asked, [&] { return config.start_stopped && config.start_stopped(); }))
    throw Failure(Errc::kShuttingDown, "stopped while it joined");
  client::MembersOutcome outcome = asked.result();
  if (outcome.code == Errc::kOk) return outcome;
  const client::Error error = cluster.failure(outcome).error();
  throw Failure(error.code, "join: " + error.message);
}

/// A node that cannot start must not leave a learner behind.
void check_before_join(Config alone, const std::string& address) {
  alone.node_id = NodeId(1);
  alone.peers = {{alone.node_id, address}};
  if (const std::string why = alone.problem(); !why.empty()) {
    throw Failure(Errc::kInvalidRequest, why);
  }
}

}  // namespace

void join_cluster(Config& config, const std::vector<std::string>& seeds,
                  const std::string& address) {
  require(config.peers.empty(), "`join` and `peers` exclude each other");
  require(!seeds.empty(), "`join` has no address");
  check_before_join(config, address);
  const auto ask = [&](const client::MembersOptions& request) {
    return ask_seeds(config, seeds, request);
  };
  const auto joined = joining::join(config, {.address = address, .ask = ask});
  if (!joined) throw Failure(joined.error().code, joined.error().message);
}

}  // namespace sluice::c
