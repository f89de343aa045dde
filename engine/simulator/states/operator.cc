#include "engine/simulator/states/operator.h"

#include <utility>

#include "engine/simulator/sim_io.h"

namespace sluice::sim::states {

Operator::Operator(World& world, Network& network, Machine& machine,
                   const std::vector<std::string>& nodes)
    : world_(world), process_(world, network, machine, world.random_for("operator").next()) {
  process_.spawn([this, nodes](SimIo& io) {
    const auto cluster =
        admin::Cluster::open({.client = {.nodes = nodes, .cluster_name = "sim"}, .io = &io})
            .value();
    while (!stopping_) {
      for (const auto& request : std::exchange(requests_, {})) request(*cluster);
      cluster->turn();
    }
  });
}

Operator::~Operator() {
  stopping_ = true;
  process_.wake_all();
  while (!process_.ended() && world_.step()) {
  }
}

void Operator::ask(std::function<void(client::Client&)> request) {
  requests_.emplace_back(
      [request = std::move(request)](auto& cluster) { request(cluster.client()); });
  process_.wake_all();
}

void Operator::change_members(const client::MembersOptions& change, Done done) {
  requests_.emplace_back([this, change, done = std::move(done)](admin::Cluster& cluster) {
    tries_.push_back(try_change(cluster, change, done));
  });
  process_.wake_all();
}

admin::Task<> Operator::try_change(admin::Cluster& cluster, client::MembersOptions change,
                                   Done done) {
  const client::MembersOutcome outcome = co_await cluster.members(change, change.timeout_ms);
  world_.after(20 * kMs, [this, change, done, outcome] {
    if (stopping_) return;
    outcome.code == Errc::kOk ? done(outcome) : change_members(change, done);
  });
}

}  // namespace sluice::sim::states
