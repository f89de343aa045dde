#include "tools/client/cluster_name.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "engine/admin/survey.h"
#include "tools/client/access.h"
#include "wire/shell_word.h"

namespace sluice::tools {
namespace {

/// Asks until a node answers or the time is over, and at least once.
Task<> learn_name(admin::Cluster& cluster, ClusterOptions& options, std::uint32_t patience_ms) {
  constexpr std::uint32_t kAnswerMsMax = 1'000;  // a node that hangs does not hold the others up
  constexpr std::uint32_t kPauseMs = 100;
  const client::GroupSelection none = client::GroupSelection::none();
  admin::Retry retry(cluster, patience_ms, kPauseMs);
  do {
    const auto nodes =
        co_await admin::ask_listed(cluster, std::min(options.timeout_ms, kAnswerMsMax), none);
    // The client then refuses all addresses, so it cannot tell which one is foreign.
    if (std::ranges::count(nodes, Errc::kWrongCluster, &client::NodeStatus::code) != 0) {
      throw Failure(fmt::format(
          "the nodes at --cluster belong to two clusters, \"{}\" and another one. List nodes of "
          "one cluster, and name it with --cluster-id",
          cluster.client().cluster_name()));
    }
    take_cluster_name(options, cluster.client());
    if (!options.cluster_id.empty()) co_return;
    if (is_forbidden(nodes))
      throw Failure(admin::explain(Errc::kForbidden) + admin::last_refusal(cluster));
  } while (co_await retry.again());
}

}  // namespace

void name_cluster(Link& link, ClusterOptions& options) {
  if (options.cluster_id.empty()) link.run(learn_name(link.cluster(), options, options.timeout_ms));
  if (options.cluster_id.empty())
    throw Failure("no node can be reached: check --cluster, and that the nodes run");
}

void name_cluster(ClusterOptions& options) {
  if (!options.cluster_id.empty()) return;
  Link link(options);
  name_cluster(link, options);
}

void try_to_name_cluster(Link& link, ClusterOptions& options) {
  if (options.cluster_id.empty()) link.run(learn_name(link.cluster(), options, /*patience_ms=*/0));
}

void take_cluster_name(ClusterOptions& options, const client::Client& client) {
  if (!options.cluster_id.empty() || client.cluster_name().empty()) return;
  options.cluster_id = client.cluster_name();
  fmt::print(stderr, "this is cluster {} (to be sure of it, give --cluster-id {})\n",
             options.cluster_id, shell_word(options.cluster_id));
}

}  // namespace sluice::tools
