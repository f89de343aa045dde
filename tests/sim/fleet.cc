#include "tests/sim/fleet.h"

#include <algorithm>
#include <span>
#include <utility>

#include "engine/io/blocking.h"
#include "engine/simulator/sim_io.h"

namespace sluice::sim {
namespace {

struct MembersAnswer final : client::Events {
  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_members(std::uint64_t, const client::MembersOutcome& now) override { outcome = now; }
  std::optional<client::MembersOutcome> outcome;
};

client::MembersOutcome ask_seeds(SimIo& io, const std::vector<std::string>& seeds,
                                 const client::MembersOptions& request) {
  MembersAnswer answer;
  std::string what;
  const auto made = client::Client::make({.nodes = seeds, .cluster_name = "sim"}, io, answer, what);
  SLUICE_CHECK(made.has_value());
  (*made)->members(1, request);
  for ((*made)->flush(); !answer.outcome; (*made)->flush()) io.run_once();
  return *answer.outcome;
}

}  // namespace

void Fleet::found(const std::vector<std::string>& zones) {
  machines_ = cluster_.found(zones.size(), /*strict=*/false);
  for (Node* const node : machines_) {
    Pod& pod = pods_.emplace_back(node, zones[node->number()], node->id());
    if (pod.zone.empty()) continue;
    cluster_.change_members(
        {.change = client::MembersOptions::Change::kSetZone, .node = pod.id, .zone = pod.zone});
  }
  while (machines_.size() < kMachines) machines_.push_back(&cluster_.add_node());
  look();
}

Fleet::Pods Fleet::pods() {
  Pods all;
  for (Pod& pod : pods_) all.push_back(&pod);
  return all;
}

Node& Fleet::draw_free_machine() {
  IncidentCluster::Nodes free = machines_;
  for (const Pod& pod : pods_) std::erase(free, pod.node);
  return *free[random_.below(free.size())];
}

bool Fleet::is_ready() const { return std::ranges::all_of(pods_, &Pod::is_ready); }

std::string Fleet::text() const {
  std::string text;
  for (const Pod& pod : pods_) {
    text += pod.node->name() + " is node " + std::to_string(pod.id.value()) + " " + pod.zone +
            " (" + std::string(pod.verdict.why) + "), ";
  }
  return text;
}

std::vector<std::string> Fleet::addresses() const {
  std::vector<std::string> all;
  for (const Pod& pod : pods_) all.push_back(pod.node->config().listen);
  return all;
}

// --- what the operator does ----------------------------------------------------------------------

Pod& Fleet::launch(Node& machine, std::string zone) {
  world_.trace("operator", machine.name() + " gets an empty volume");
  return pods_.emplace_back(&machine, std::move(zone));
}

void Fleet::stop(Pod& pod, Stop how) {
  constexpr Time kGrace = 60 * kSecond;  // as in the chart
  world_.trace("operator",
               "stops node " + std::to_string(pod.id.value()) + " on " + pod.node->name());
  pod.shall_run = false;
  end_agent(pod);
  if (how == Stop::kSignal) {
    pod.node->stop_when_relieved();
    (void)cluster_.happens(kGrace, [&] { return !pod.node->has_process(); });
  }
  taken_.insert(pod.id);
  on_look();
  how == Stop::kPower ? cut_power(pod) : pod.node->kill();
  pod.verdict = {};
}

void Fleet::destroy(Pod& pod) {
  world_.trace("operator", "deletes the volume of node " + std::to_string(pod.id.value()));
  (void)cluster_.change_disk(*pod.node, nullptr);
  // A free address refuses connections, or does not answer.
  if (random_.coin()) cluster_.network().power_off(pod.node->number());
  pods_.remove_if([&](const Pod& each) { return &each == &pod; });
}

void Fleet::move(const Pods& pods, const IncidentCluster::Nodes& machines) {
  std::vector<std::shared_ptr<const Disk::Backup>> volumes;
  for (const Pod* const pod : pods) volumes.push_back(cluster_.change_disk(*pod->node, nullptr));
  for (std::size_t i = 0; i < pods.size(); ++i) {
    Pod& pod = *pods[i];
    world_.trace("operator",
                 "moves node " + std::to_string(pod.id.value()) + " to " + machines[i]->name());
    (void)cluster_.change_disk(*machines[i], volumes[i].get());
    pod.has_moved |= std::exchange(pod.node, machines[i]) != machines[i];
  }
}

void Fleet::darken(const std::string& zone, Time until) {
  dark_until_[zone] = until;
  for (Pod& pod : pods_) {
    if (pod.zone == zone) cut_power(pod);
  }
}

void Fleet::cut_power(Pod& pod) {
  pod.node->power_off();
  if (pod.agent != nullptr) std::exchange(pod.agent, nullptr)->power_off();
  pod.verdict = {};
}

void Fleet::end_agent(Pod& pod) {
  if (pod.agent != nullptr) std::exchange(pod.agent, nullptr)->kill();
}

// --- what happens by itself ----------------------------------------------------------------------

void Fleet::look() {
  for (Pod& pod : pods_) {
    if (pod.shall_run && world_.now() >= dark_until_[pod.zone]) keep_running(pod);
  }
  on_look();
  world_.after(20 * kMs, [this] { look(); });
}

void Fleet::keep_running(Pod& pod) {
  using Change = client::MembersOptions::Change;
  Node& node = *pod.node;
  if (!cluster_.network().has_power(node.number())) cluster_.network().power_on(node.number());
  if (pod.agent != nullptr && pod.agent->ended()) pod.agent = nullptr;
  if (pod.id == kNoNode) {
    if (pod.agent != nullptr) return;
    return ask(pod,
               {.change = Change::kJoin,
                .address = node.config().listen,
                .token = random_.next() | 1,
                .zone = pod.zone},
               [&pod](const client::MembersOutcome& outcome) {
                 pod.id = outcome.node;
                 pod.catalogue = outcome.catalogue;
               });
  }
  if (node.state() == Node::State::kFailed)
    return world_.report(node.name() + " has stopped by itself: " + node.failure());
  if (!node.has_process()) return start(pod);
  if (node.state() != Node::State::kUp) return;
  taken_.erase(pod.id);
  if (world_.now() >= pod.next_probe) probe(pod);
  if (!pod.has_moved || pod.agent != nullptr || !pod.is_admitted) return;
  ask(pod, {.change = Change::kMove, .node = pod.id, .address = node.config().listen},
      [&pod](const client::MembersOutcome&) { pod.has_moved = false; });
}

void Fleet::start(Pod& pod) {
  Node& node = *pod.node;
  node.join_as(pod.id, pod.catalogue);
  node.next_config().address = node.config().listen;
  node.next_config().seeds = draw_seeds(pod);
  pod.readiness.reset();
  pod.is_admitted = false;
  node.start();
}

/// Three other pods, as far as there are so many.
std::vector<std::string> Fleet::draw_seeds(const Pod& pod) {
  std::vector<std::string> seeds = addresses();
  std::erase(seeds, pod.node->config().listen);
  random_.shuffle(std::span(seeds));
  seeds.resize(std::min<std::size_t>(seeds.size(), 3));
  return seeds;
}

void Fleet::ask(Pod& pod, client::MembersOptions request,
                std::function<void(const client::MembersOutcome&)> done) {
  pod.agent = agents_
                  .emplace_back(std::make_unique<Process>(world_, cluster_.network(),
                                                          pod.node->machine(), random_.next()))
                  .get();
  pod.agent->spawn([this, &pod, request = std::move(request), done = std::move(done)](SimIo& io) {
    for (;;) {
      const client::MembersOutcome outcome = ask_seeds(io, draw_seeds(pod), request);
      if (outcome.code == Errc::kOk) return done(outcome);
      world_.trace(pod.node->name(),
                   "asks again: " + std::string(code_name(outcome.code)) + " " + outcome.message);
      (void)io::run_blocking(io, [&](io::Completion& c) { io.timer(c, io.now_ns() + 500 * kMs); });
    }
  });
}

/// The shards answer on their own fibers, so not after the end of their process.
void Fleet::probe(Pod& pod) {
  pod.next_probe = world_.now() + (pod.verdict.ready ? 500 * kMs : 40 * kMs);
  if (!pod.readiness) pod.readiness.emplace(10 * IncidentCluster::kElection);
  const auto sum = std::make_shared<Figures>();
  for (shard::Shard* const shard : pod.node->shards()) {
    if (shard == nullptr) return;
    shard->mailbox().ask_figures([this, &pod, sum](const Figures& figures) {
      sum->add(figures);
      if (sum->of(Figure::kShards) != pod.node->shard_count()) return;
      pod.is_admitted = sum->of(Figure::kAwaitsWitnesses) + sum->of(Figure::kMajorityMissing) == 0;
      const tools::Readiness::Verdict verdict = pod.readiness->judge(*sum);
      if (verdict.why != pod.verdict.why)
        world_.trace(pod.node->name(),
                     (verdict.ready ? "ready: " : "not ready: ") + std::string(verdict.why));
      on_verdict(pod, verdict);
      pod.verdict = verdict;
    });
  }
}

}  // namespace sluice::sim
