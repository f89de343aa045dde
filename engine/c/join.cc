#include "engine/c/join.h"

#include <optional>

#include "engine/c/boundary.h"
#include "engine/join/join.h"
#include "engine/session/calls.h"

namespace sluice::c {
namespace {

/// One request for the members, on the caller's thread. Config::start_stopped ends it.
class SeedRequest {
 public:
  client::MembersOutcome run(const Config& config, const std::vector<std::string>& seeds,
                             const client::MembersOptions& request) {
    const auto opened = calls_.open({.nodes = seeds,
                                     .cluster_name = config.cluster_name,
                                     .from_operator = true,
                                     .credentials = {.tls_dir = config.tls_dir}},
                                    request.timeout_ms);
    if (!opened) throw Failure(opened.error().code, "join: " + opened.error().message);
    std::optional<client::MembersOutcome> outcome;
    calls_.client().members(
        session::Calls::tag<client::MembersOutcome>([&](const auto& got) { outcome = got; }),
        request);
    bool stopped = false;
    while (!outcome && !(stopped = config.start_stopped && config.start_stopped())) turn();
    calls_.client().close();
    calls_.io().cancel(tick_);
    while (!calls_.client().closed() || tick_.pending()) calls_.io().run_once();
    if (stopped) throw Failure(Errc::kShuttingDown, "stopped while it joined");
    if (outcome->code == Errc::kOk) return *outcome;
    const client::Error error = calls_.explain(*outcome, /*changes=*/false).error();
    throw Failure(error.code, "join: " + error.message);
  }

 private:
  void turn() {
    constexpr std::uint64_t kLookNs = 50'000'000;
    if (!tick_.pending()) calls_.io().timer(tick_, calls_.io().now_ns() + kLookNs);
    calls_.client().flush();
    calls_.io().run_once();
  }
  void on_tick(std::int32_t) {}

  session::Calls calls_;
  io::Completion tick_{io::Completion::bind<&SeedRequest::on_tick>(this)};
};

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
    return SeedRequest().run(config, seeds, request);
  };
  const auto joined = joining::join(config, {.address = address, .ask = ask});
  if (!joined) throw Failure(joined.error().code, joined.error().message);
}

}  // namespace sluice::c
