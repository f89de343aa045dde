#include "tools/client/cluster_name.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/access.h"
#include "tools/client/answers.h"
#include "tools/client/status_board.h"

namespace sluice::tools {
namespace {

class NameAsker : private client::Events {
 public:
  explicit NameAsker(ClusterOptions& options) : options_(options), loop_(options, *this) {}

  /// Asks until a node answers or the time is over, and at least once.
  void ask(std::uint32_t patience_ms) {
    constexpr std::uint32_t kAnswerMsMax = 1'000;  // a node that hangs does not hold the others up
    constexpr std::uint32_t kPauseMs = 100;
    const std::uint64_t give_up_ns = monotonic_ns() + std::uint64_t{patience_ms} * 1'000'000;
    loop_.set_tick_ms(kPauseMs);
    for (;;) {
      const auto& nodes = board_.collect(loop_, options_.cluster.size(),
                                         std::min(options_.timeout_ms, kAnswerMsMax));
      check_one_cluster(nodes);
      take_cluster_name(options_, loop_.client());
      if (!options_.cluster_id.empty()) return;
      if (is_forbidden(nodes)) throw Failure(explain(Errc::kForbidden) + loop_.refusal());
      if (loop_.stopped()) throw Stopped();
      if (monotonic_ns() >= give_up_ns) return;
      loop_.turn();
    }
  }

 private:
  void check_one_cluster(const std::vector<client::NodeStatus>& nodes) {
    const auto foreign = std::ranges::find(nodes, Errc::kWrongCluster, &client::NodeStatus::code);
    if (foreign == nodes.end()) return;
    // The client then refuses all addresses, so this one need not be the stranger.
    throw Failure(fmt::format(
        "the nodes at --cluster belong to two clusters, \"{}\" and another one. List nodes of one "
        "cluster, and name it with --cluster-id",
        loop_.client().cluster_name()));
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override {
    board_.on_status(tag, status);
  }

  ClusterOptions& options_;
  StatusBoard board_;
  ClientLoop loop_;  // last: it calls the handlers above until it ends
};

}  // namespace

void name_cluster(ClusterOptions& options) {
  if (options.cluster_id.empty()) NameAsker(options).ask(options.timeout_ms);
  if (options.cluster_id.empty())
    throw Failure("no node can be reached: check --cluster, and that the nodes run");
}

void try_to_name_cluster(ClusterOptions& options) {
  if (options.cluster_id.empty()) NameAsker(options).ask(/*patience_ms=*/0);
}

void take_cluster_name(ClusterOptions& options, const client::Client& client) {
  if (!options.cluster_id.empty() || client.cluster_name().empty()) return;
  options.cluster_id = client.cluster_name();
  fmt::print(stderr, "this is cluster {} (to be sure of it, give --cluster-id {})\n",
             options.cluster_id, options.cluster_id);
}

}  // namespace sluice::tools
