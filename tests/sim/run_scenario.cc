#include "tests/sim/run_scenario.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/run.h"
#include "tests/sim/settings_change.h"

namespace sluice::sim {
namespace {

constexpr std::uint16_t kPort = 7000;
/// Of a shard's reserve, for full disks: half for votes, half for the entries that leaders took
/// until they knew, which may come one by one. Each takes a block.
constexpr std::uint64_t kOwnRecordsBytes = 2u << 20;

std::string address(std::size_t machine) {
  return "m" + std::to_string(machine) + ":" + std::to_string(kPort);
}

}  // namespace

Run::Run(const Scenario& scenario, const RunOptions& options)
    : scenario_(scenario),
      options_(options),
      world_(scenario.seed),
      network_(world_, scenario.nodes + scenario.clients),
      shadow_(world_, scenario.groups),
      checks_(world_, shadow_,
              {.groups = scenario.groups,
               .nodes = scenario.nodes,
               .fsync_always = !has_weak_policies(scenario),
               .has_settings = scenario.settings_ms != 0,
               .retention = {retention(scenario).bytes / 2, retention(scenario).age_ns / 2}}) {
  world_.tracing = options.trace;
  checks_.on_election = [this](GroupId group, const Node& node) { on_election(group, node); };
  make_machines();
  make_nodes();
  make_clients();
}

void Run::run_with_faults() {
  for (const auto& client : clients_) client->start();
  std::vector<std::string> addresses;
  for (const auto& node : nodes_) addresses.push_back(node->config().listen);
  if (scenario_.settings_ms != 0) start_operator(addresses);
  if (scenario_.passing) {
    passing_ = std::make_unique<PassingGroups>(world_, network_, *machines_.back(), addresses,
                                               /*places=*/scenario_.move_ms != 0);
  }
  for (std::uint32_t g = 1; g < scenario_.groups && scenario_.move_ms != 0; ++g)
    move_from_time_to_time(GroupId(g));
  for (std::size_t i = 0; i < scenario_.faults.size(); ++i) {
    Fault& fault = scenario_.faults[i];
    world_.at(fault.at, [this, &fault] { find_target(fault); });
  }
  supervise();
  if (until(scenario_.faults_end)) {
    if (scenario_.liveness) {
      check_liveness();
    } else {
      check_safety();
    }
  }
}

Outcome Run::run() {
  for (const auto& node : nodes_) node->start();
  if (scenario_.link_bytes_per_ms > 0) {
    check_slow_links();
  } else if (scenario_.slow_disk_ms > 0) {
    check_slow_disk();
  } else {
    run_with_faults();
  }
  Outcome outcome;
  outcome.violation = world_.violation();
  outcome.events = world_.events();
  outcome.simulated = world_.now();
  outcome.hash = world_.hash();
  outcome.entries = shadow_.entries();
  outcome.acknowledgements = shadow_.acknowledgements();
  outcome.reads = shadow_.reads();
  outcome.elections = checks_.elections();
  outcome.faults = faults_;
  return outcome;
}

void Run::make_machines() {
  Random random = world_.random_for("machines");
  for (std::size_t i = 0; i < scenario_.nodes + scenario_.clients; ++i) {
    auto machine = std::make_unique<Machine>();
    machine->number = i;
    machine->name = i < scenario_.nodes ? "n" + std::to_string(i + 1)
                                        : "c" + std::to_string(i - scenario_.nodes + 1);
    machine->clock.base = random.between(1, 1000) * kSecond;
    if (scenario_.clock_ppm > 0) {
      machine->clock.rate_ppm = static_cast<std::int64_t>(random.below(2 * scenario_.clock_ppm)) -
                                static_cast<std::int64_t>(scenario_.clock_ppm);
    }
    if (i + 1 == scenario_.wrong_clock) {
      machine->wall_error_ns = scenario_.clock_error_s * static_cast<std::int64_t>(kSecond);
    }
    machine->times.durable_write = Time{scenario_.disk_us} * kUs;
    machine->times.sync = 2 * machine->times.durable_write;
    machine->times.write_kib = Time{scenario_.disk_us_per_kib} * kUs;
    machine->disk = std::make_unique<Disk>(world_.random_for("disk", i));
    machine->disk->can_allocate = world_.random_for("allocate", i).below(4) != 0;
    machines_.push_back(std::move(machine));
  }
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    for (std::size_t j = 0; j < machines_.size(); ++j) {
      if (i == j) continue;
      network_.link(i, j).latency = Time{scenario_.latency_us} * kUs;
      network_.link(i, j).jitter = Time{scenario_.latency_us} * kUs / 2;
    }
  }
}

void Run::make_nodes() {
  local_.groups = scenario_.groups;
  local_.interval_us = scenario_.interval_us;
  local_.burst = scenario_.burst;
  local_.entry_bytes_max = scenario_.entry_bytes_max;
  local_.numbered = scenario_.producers > 0;
  local_.brief = scenario_.brief;
  // The limit of the smallest table. A trim needs room for them beside all other producers.
  if (scenario_.batch_bytes_max >= 16u << 10 && world_.random_for("few counted", 0).coin()) {
    counted_.producers_max = 2 * kIdempotentProducersFactor;
  }
  counted_.resumes = scenario_.wrong_clock == 0;
  for (std::size_t i = 0; i < scenario_.nodes; ++i) {
    Config config;
    config.node_id = NodeId(static_cast<std::uint32_t>(i + 1));
    config.cluster_name = "sim";
    config.data_dir = "/data";
    config.listen = address(i);
    for (std::size_t j = 0; j < scenario_.nodes; ++j) {
      config.peers.push_back({NodeId(static_cast<std::uint32_t>(j + 1)), address(j)});
    }
    config.groups = scenario_.groups;
    config.strict_start = scenario_.strict;
    config.shards = scenario_.shards;
    if (Random random = world_.random_for("first shards", i); scenario_.threads && random.coin()) {
      config.shards = static_cast<std::uint32_t>(random.between(1, kDrawnShardsMax));
    }
    config.pin = false;
    const auto fsync = FsyncPolicy::parse(scenario_.fsync);
    SLUICE_CHECK(fsync.has_value());
    config.fsync = *fsync;
    config.batch_bytes_max = scenario_.batch_bytes_max;
    config.segment_bytes = scenario_.segment_bytes;
    config.writes_inflight_max = scenario_.writes_inflight_max;
    config.tail_bytes = 0;  // as little as there may be
    config.send_queue_bytes_max = 1u << 20;
    config.connections_max = 64;
    config.inflight_bytes_max = scenario_.inflight_bytes_max;
    config.catch_up_bytes_per_s_min = scenario_.catch_up_bytes_per_s_min;
    config.uncommitted_bytes_max = scenario_.uncommitted_bytes_max;
    config.producers_max = scenario_.producers_max;
    config.tick_ms = scenario_.tick_ms;
    config.election_timeout_ms = scenario_.election_ms;
    config.heartbeat_ms = scenario_.heartbeat_ms;
    config.spread_leaders = scenario_.spread;
    config.retain_bytes = retention(scenario_).bytes;
    config.retain_age_ns = retention(scenario_).age_ns;
    if (scenario_.scrub_ms != 0) config.scrub_period_ns = Time{scenario_.scrub_ms} * kMs;
    if (scenario_.reserve_segments != 0) {
      config.disk_reserve_bytes =
          scenario_.shards * scenario_.reserve_segments * scenario_.segment_bytes;
    } else if (scenario_.full_disks) {
      // Segments are small here: a real one has room for thousands of votes, each a block.
      config.disk_reserve_bytes =
          scenario_.shards * (4 * scenario_.segment_bytes + kOwnRecordsBytes);
    }
    if (scenario_.settings_ms != 0)
      draw_own_options(scenario_, world_.random_for("own options", i), config);
    nodes_.push_back(
        std::make_unique<Node>(world_, network_, *machines_[i], std::move(config), checks_));
    if (scenario_.locals) nodes_.back()->local = &local_;
    if (scenario_.counted) nodes_.back()->counted = &counted_;
    nodes_.back()->founds_with_features = scenario_.upgrades;
    nodes_.back()->may_run_weakly = scenario_.weak_settings;
    nodes_.back()->rests_early = scenario_.rests_early;
    if (scenario_.idle_ms != 0)
      nodes_.back()->idle = {.groups = 1, .after = scenario_.idle_ms * kMs};
    if (scenario_.overlaps_writes)
      nodes_.back()->small_writes = storage::WritePolicy::Mode::kOverlapped;
    if (scenario_.spaces_writes) nodes_.back()->small_writes = storage::WritePolicy::Mode::kSpaced;
    checks_.add(*nodes_.back());
  }
}

void Run::make_clients() {
  WorkloadOptions options;
  options.nodes = scenario_.nodes;
  options.groups = scenario_.groups;
  options.producers = scenario_.producers;
  options.writers = scenario_.writers;
  options.interval_us = scenario_.interval_us;
  options.burst = scenario_.burst;
  options.entry_bytes_max = scenario_.entry_bytes_max;
  options.window = scenario_.window;
  options.operations_max = scenario_.operations_max;
  options.plain = scenario_.plain;
  options.named = scenario_.named;
  options.reads = scenario_.reads;
  options.trims = scenario_.trims;
  options.retention = retention(scenario_);
  options.transfers = scenario_.transfers;
  std::vector<std::string> addresses;
  for (std::size_t i = 0; i < scenario_.nodes; ++i) addresses.push_back(address(i));
  for (std::size_t i = 0; i < scenario_.clients; ++i) {
    if (scenario_.compression && i > 0) {
      options.compression = (scenario_.seed + i) % 2 == 0 ? Codec::kLz4 : Codec::kZstd;
    }
    clients_.push_back(std::make_unique<WorkloadClient>(
        world_, network_, *machines_[scenario_.nodes + i], shadow_, options, addresses));
  }
}

bool Run::going_on() {
  if (!world_.violation().empty()) return false;
  const std::uint64_t events_max =
      options_.events_max > 0 ? options_.events_max : scenario_.events_max;
  if (world_.events() < events_max) return true;
  world_.report("still busy after " + std::to_string(events_max) + " events");
  return false;
}

bool Run::until(Time when) {
  bool there = false;
  world_.at(when, [&there] { there = true; });
  while (!there) {
    if (!going_on()) return false;
    SLUICE_CHECK(world_.step());
  }
  return going_on();
}

Outcome run_scenario(const Scenario& scenario, const RunOptions& options) {
  Run run(scenario, options);
  return run.run();
}

}  // namespace sluice::sim
