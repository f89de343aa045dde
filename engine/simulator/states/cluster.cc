#include "engine/simulator/states/cluster.h"

#include <algorithm>
#include <vector>

#include "wire/control.h"

namespace sluice::sim::states {
namespace {

constexpr Time kFaultsTime = 4 * kSecond;
constexpr Time kPatience = 30 * kSecond;
constexpr std::uint64_t kSeldomBytes = 1u << 30;
constexpr const char* kSnapshotDirectory = "/data/snapshots";

}  // namespace

Cluster::Cluster(const Model& model, std::uint64_t seed, bool trace, Counts& counts)
    : world_(seed),
      random_(world_.random_for("cluster")),
      size_(random_.pick({1u, 3u, 3u, 3u, 3u, 3u, 3u, 5u})),
      network_(world_, size_ + 1),
      history_(world_, model),
      setting_{world_, model, history_, counts, world_.random_for("replicas")} {
  world_.tracing = trace;
  Config config = draw_config();
  std::vector<std::string> addresses;
  for (std::uint32_t i = 0; i <= size_; ++i) {
    Machine& machine = machines_.emplace_back();
    machine.number = i;
    machine.name = "n" + std::to_string(i + 1);
    machine.clock.base = random_.between(1, 1000) * kSecond;
    machine.disk = std::make_unique<Disk>(world_.random_for("disk", i));
    machine.disk->can_allocate = random_.below(4) != 0;
    if (i == size_) break;
    addresses.push_back("m" + std::to_string(i) + ":7000");
    config.peers.push_back({NodeId(i + 1), addresses.back()});
  }
  Node::Watcher& watcher = *this;
  for (std::uint32_t i = 0; i < size_; ++i) {
    config.node_id = NodeId(i + 1);
    config.listen = addresses[i];
    Member& member = members_.emplace_back(*this, machines_[i], config, watcher);
    member.has_replica = i == 0 || random_.below(6) != 0;
    member.application.on_snapshot_written = [this, &member] { crash_soon(member); };
    for (std::size_t j = 0; j < size_; ++j)
      network_.link(i, j).latency = random_.between(50, 2000) * kUs;
  }
  operator_.emplace(world_, network_, machines_.back(), addresses);
}

Cluster::~Cluster() {
  over_ = setting_.calm = true;
  world_.tracing = false;
  for (Member& member : members_) member.node.kill();
  operator_.reset();
}

Config Cluster::draw_config() {
  Config config;
  config.cluster_name = "sim";
  config.data_dir = "/data";
  config.groups = random_.pick({1u, 2u});
  config.shards = random_.pick({1u, 1u, config.groups});
  weak_ = random_.below(3) == 0;
  if (weak_) config.fsync = {FsyncPolicy::Kind::kInterval, random_.between(50, 1000) * kMs};
  config.batch_bytes_max = 16u << 10;
  config.segment_bytes = 1u << 20;
  config.tail_bytes = 0;  // as little as there may be
  config.catch_up_bytes_per_s_min = random_.pick({8u << 20, 128u << 20});
  config.producers_max = random_.pick({8u, 128u});
  config.election_timeout_ms = 100;
  config.heartbeat_ms = 20;

  setting_.group = GroupId(config.groups - 1);
  setting_.padding_bytes = random_.pick({0u, 5'000u, 600'000u});
  ReplicaOptions& options = setting_.options;
  options.snapshot_every = random_.pick({4096u, 8192u});
  if (world_.random_for("seldom").below(12) == 0) options.snapshot_every = kSeldomBytes;
  options.inflight_max = random_.pick({4096u, 1u << 20});
  options.keep_bytes = random_.pick<std::uint64_t>({0, 0, 2048, ReplicaOptions::kKeepAll});
  options.lag_bytes_max = random_.pick({8192u, 1u << 30});
  options.timeout_ms = random_.pick({150u, 2000u});
  // One copy of everything must remain.
  if (size_ > 1 && !weak_) harm_ = random_.pick({Harm::kRot, Harm::kLoss});
  return config;
}

std::string Cluster::run() {
  supervise();
  load();
  if (setting_.model.version > 0) next_release();
  world_.after(random_.below(kSecond), [this] { next_fault(); });
  if (await("the end of the faults", [this] { return world_.now() >= kFaultsTime; }))
    check_ending();
  setting_.counts["logs cut by power failures"] += history_.forks;
  return world_.violation();
}

void Cluster::supervise() {
  if (over_) return;
  world_.after(10 * kMs, [this] { supervise(); });
  for (Member& member : members_) {
    Node& node = member.node;
    if (!node.has_process() && world_.now() >= member.down_until) {
      if (!node.failure().empty()) member.down_until = world_.now() + 100 * kMs;
      if (!network_.has_power(node.number())) network_.power_on(node.number());
      member.stops = false;
      node.start();
    }
    if (node.state() != Node::State::kUp || node.paused()) continue;
    if (!node.failure().empty()) return world_.report(node.name() + ": " + node.failure());
    check_digests(member);
    if (member.stops) {
      member.application.stop();
      if (!member.application.has_threads()) node.stop();
    } else if (member.has_replica && random_.coin()) {
      member.application.start();
    }
    if (random_.below(30) == 0) member.application.sync_store();
    if (count_files(member, ".part") > 0) crash_soon(member);
  }
}

void Cluster::load() {
  if (setting_.calm) return;
  world_.after(random_.below(12 * kMs), [this] { load(); });
  Application& application = members_[random_.below(size_)].application;
  for (auto count = random_.below(4); count > 0; --count) application.propose();
  members_[random_.below(size_)].application.read(/*linearizable=*/random_.below(4) != 0);
}

bool Cluster::await(const std::string& what, const std::function<bool()>& condition) {
  const Time deadline = world_.now() + kPatience;
  while (world_.violation().empty() && !condition()) {
    if (world_.now() > deadline) world_.report("without faults, the run waits in vain for " + what);
    const Time next = world_.now() + 10 * kMs;
    while (world_.now() < next && world_.violation().empty()) world_.step();
  }
  return world_.violation().empty();
}

void Cluster::check_ending() {
  setting_.calm = true;
  world_.trace("run", "the faults are over");
  const auto is_up = [](Member& member) {
    return member.node.state() == Node::State::kUp && !member.stops;
  };
  const auto are_up = [&] {
    return world_.now() > kFaultsTime + kSecond && !replaces_ &&
           std::ranges::all_of(members_, is_up);
  };
  if (!await("all nodes", are_up)) return;
  if (!await_newest_version()) return;
  for (Member& member : members_) {
    Application& application = member.application;
    application.replies = application.reads = 0;
    const auto works = [&] {
      if (application.runner() == nullptr || application.waiting() > 0) return false;
      if (application.replies > 0 && application.reads > 0) return true;
      application.propose();
      application.read(/*linearizable=*/true);
      return false;
    };
    if (member.has_replica && !await("the replica of " + member.node.name(), works)) return;
  }
  check_steady_load();
  if (!world_.violation().empty()) return;
  for (const Member& member : members_) member.application.check_refusals();
  if (!check_wrong_digest() || !check_foreign_store() || !await_snapshot("a snapshot")) return;
  for (Member& member : members_) fill_disk(member, 1000 * kPatience);
  if (await_snapshot("a snapshot on full disks")) check_full_log();
}

/// Commands come faster than one commits, during an outage that is longer than two time-outs.
void Cluster::check_steady_load() {
  constexpr Time kOutage = 400 * kMs, kPause = 250 * kUs;
  if (setting_.options.timeout_ms * kMs > kOutage || setting_.options.inflight_max < 1u << 20)
    return;
  Application& application = members_.front().application;
  const Time began = world_.now();
  for (std::size_t other = 1; other < size_; ++other) {
    network_.cut(0, other);
    world_.after(kOutage, [this, other] { network_.mend(0, other); });
  }
  for (application.replies = 0; application.replies == 0 && world_.violation().empty();) {
    if (world_.now() > began + 3 * kSecond) world_.report("steady load prolongs an outage");
    application.propose();
    world_.run_for(kPause);
  }
  (void)await("the end of the load", [&] { return application.waiting() == 0; });
}

/// The log fills the disks long before `snapshot_every`. Each command takes a block.
void Cluster::check_full_log() {
  constexpr std::uint64_t kCommands = 1000;
  constexpr std::size_t kStateBytesMax = 64u << 10;  // a larger one may outgrow its reserved room
  const ReplicaOptions& options = setting_.options;
  if (options.snapshot_every != kSeldomBytes || options.keep_bytes == options.kKeepAll) return;
  Application& application = members_.front().application;
  const Time began = world_.now();
  const std::uint64_t snapshots = setting_.counts["snapshots"];
  // A model's description can be far shorter than its snapshots.
  const auto has_outgrown = [&, began_bytes = setting_.snapshot_bytes] {
    return history_.state_bytes() > kStateBytesMax ||
           setting_.snapshot_bytes > began_bytes + kStateBytesMax;
  };
  for (application.replies = 0; application.replies < kCommands;) {
    const bool goes_on = await("a command on full disks", [&, before = application.replies] {
      if (application.waiting() == 0) application.propose();
      return application.replies > before || has_outgrown();
    });
    if (!goes_on || has_outgrown()) return;
  }
  if (setting_.counts["snapshots"] - snapshots > 2 * size_ * ((world_.now() - began) / kSecond)) {
    world_.report("full disks cause one snapshot after the other");
  }
  ++setting_.counts["full logs"];
}

/// Then each node must have this snapshot, the room for the next one, and no other file.
bool Cluster::await_snapshot(const std::string& what) {
  replica::Requests& requests = members_.front().application.runner()->requests();
  auto future = requests.snapshot();
  Result<Index> index = fail(Errc::kTimeout);
  const bool answered = await(what, [&] {
    if (!future.ready()) return false;
    index = future.get();
    if (index || index.error() != Errc::kTimeout) return true;
    future = requests.snapshot();
    return false;
  });
  if (!answered) return false;
  if (!index) world_.report(what + " fails");
  Time tidy_since = world_.now();
  return await("the files of " + what, [&] {
    look_at_disks();
    // A majority can be late, and freeze behind the mark. The others need not take another
    // snapshot.
    const Index least = std::min(*index, mark_);
    for (Member& member : members_) {
      const bool tidy = durable_[member.node.id()] >= least && count_files(member, "") == 2 &&
                        count_files(member, ".spare") == 1;
      if (!tidy) tidy_since = world_.now();
    }
    return world_.now() > tidy_since + 100 * kMs;
  });
}

// --- what the nodes do -------------------------------------------------------------------------

void Cluster::on_step(Node& node, shard::Shard& shard) {
  for (const auto& group : shard.groups().all()) {
    if (group->id != setting_.group) continue;
    const segments::GroupIndex& log = group->index;
    if (&node == &members_.front().node) {
      const Index mark = group::newest_mark(*group);
      mark_ = mark != Index{} ? mark : log.start().prev_index;
    }
    for (std::size_t i = log.batch_count(); i > 0; --i) {
      const auto bytes = shard.commit().tail().find(log.batch(i - 1).location);
      if (bytes.empty() || !history_.see(BatchView::trusted(bytes))) break;
      check_proposal(*group, BatchView::trusted(bytes));
    }
    const auto* const last = log.find(group->raft.commit_index());
    // A folded run has the checksum of its last batch, which need not be committed.
    history_.commit(last != nullptr
                        ? history_.checksum_at(group->raft.commit_index(), last->header_checksum)
                        : log.start().prev_checksum);
    const raft::Configuration& members = group->raft.committed_configuration().configuration;
    if (!members.joint() && members.has_voter(newcomer_)) replaces_ = false;
  }
}

/// A leader has just appended the batch.
void Cluster::check_proposal(const group::Group& group, BatchView batch) {
  if (batch.kind() != BatchKind::kTrim && batch.kind() != BatchKind::kConfiguration) return;
  look_at_disks();
  const raft::Configuration& members = group.raft.configuration().configuration;
  if (batch.kind() == BatchKind::kConfiguration) {
    if (members.joint() && durable_[newcomer_].next() < group.index.first_index()) {
      world_.report("a node gets a vote without a snapshot of the trimmed entries");
    }
    const auto holders = std::ranges::count_if(members.voters, [&](NodeId node) {
      return durable_[node].next() >= group::first_after_trims(group);
    });
    if (members.joint() && 2 * holders <= std::ssize(members.voters)) {
      world_.report("no majority of the new voters has a snapshot of the trimmed entries");
    }
    return;
  }
  check_activation(machine_version_of(batch));
  const Index first = trim_target(batch);
  if (first == Index{}) return;
  trimmed_ = true;
  ++setting_.counts["trims"];
  for (const auto* voters : {&members.voters, &members.outgoing}) {
    const auto holders =
        std::ranges::count_if(*voters, [&](NodeId node) { return durable_[node].next() >= first; });
    if (voters->empty() || 2 * holders > std::ssize(*voters)) continue;
    world_.report("a trim" + at_index(first) +
                  " passes the snapshots that a majority holds durably");
  }
}

void Cluster::look_at_disks() {
  for (Member& member : members_) {
    Disk& disk = *member.node.machine().disk;
    for (const std::string& name :
         disk.list(kSnapshotDirectory).value_or(std::vector<std::string>{})) {
      const auto snapshot = segments::parse_snapshot_name(name);
      const std::string path = std::string(kSnapshotDirectory) + "/" + name;
      Index& newest = durable_[member.node.id()];
      if (!snapshot || snapshot->index <= newest) continue;
      if (disk.is_durable(path, 0, *disk.size(path))) newest = snapshot->index;
    }
  }
}

std::size_t Cluster::count_files(Member& member, std::string_view suffix) {
  const auto names = member.node.machine().disk->list(kSnapshotDirectory);
  if (!names) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(
      *names, [&](const std::string& name) { return name.ends_with(suffix); }));
}

}  // namespace sluice::sim::states
