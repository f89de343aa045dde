#include "engine/simulator/states/operator.h"

#include <utility>

#include "engine/simulator/sim_io.h"

namespace sluice::sim::states {

Operator::Operator(World& world, Network& network, Machine& machine,
                   const std::vector<std::string>& nodes)
    : world_(world), process_(world, network, machine, world.random_for("operator").next()) {
  process_.spawn([this, nodes](SimIo& io) {
    client::Options options;
    options.nodes = nodes;
    options.cluster_name = "sim";
    std::string why;
    const auto client = client::Client::make(options, io, *this, why).value();
    while (!stopping_) {
      for (const auto& request : std::exchange(requests_, {})) request(*client);
      client->flush();
      io.run_once();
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
  requests_.push_back(std::move(request));
  process_.wake_all();
}

void Operator::change_members(const client::MembersOptions& change, Done done) {
  change_ = change;
  done_ = std::move(done);
  ask([this](client::Client& client) { client.members(0, change_); });
}

void Operator::on_members(std::uint64_t tag, const client::MembersOutcome& outcome) {
  if (tag != 0) return;  // it is from ask()
  world_.after(20 * kMs, [this, outcome] {
    if (stopping_ || !done_) return;
    outcome.code == Errc::kOk ? std::exchange(done_, {})(outcome) : change_members(change_, done_);
  });
}

}  // namespace sluice::sim::states
