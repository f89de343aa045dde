#include "tests/replica/compaction/run.h"

#include <cinttypes>
#include <cstdio>

#include "tests/replica/compaction/simulate.h"

namespace sluice::sim::compacted {

Run::Run(std::uint64_t seed, bool moves, bool trace, Counts& counts)
    : world_(seed),
      random_(world_.random_for("cluster")),
      moves_(moves),
      size_(moves ? 5 : random_.pick({1u, 3u, 3u, 3u, 3u, 3u, 3u, 5u})),
      network_(world_, size_ + 1),
      setting_{world_, counts, world_.random_for("programs")} {
  world_.tracing = trace;
  Config config = draw_config();
  std::vector<std::string> addresses;
  for (std::uint32_t i = 0; i <= size_; ++i) {
    Machine& machine = machines_.emplace_back();
    machine.number = i;
    machine.name = "n" + std::to_string(i + 1);
    machine.disk = std::make_unique<Disk>(world_.random_for("disk", i));
    machine.disk->can_allocate = random_.below(4) != 0;
    if (i == size_) break;
    addresses.push_back("m" + std::to_string(i) + ":7000");
    config.peers.push_back({NodeId(i + 1), addresses.back()});
  }
  const bool has_features = random_.below(8) != 0;
  for (std::uint32_t i = 0; i < size_; ++i) {
    config.node_id = NodeId(i + 1);
    config.listen = addresses[i];
    Member& member =
        members_.emplace_back(*this, machines_[i], config, static_cast<Node::Watcher&>(*this));
    member.node.founds_with_features = has_features;
    member.compacts = i == 0 || random_.below(5) != 0;
    member.always_fails = i != 0 && random_.below(6) == 0;
  }
  operator_.emplace(world_, network_, machines_.back(), addresses);
}

Run::~Run() {
  over_ = setting_.calm = true;
  setting_.passes_stall = false;
  world_.tracing = false;
  for (Member& member : members_) member.node.kill();
  operator_.reset();
}

Config Run::draw_config() {
  Config config;
  config.cluster_name = "sim";
  config.data_dir = "/data";
  config.groups = 2;
  config.shards = 1;
  const bool is_weak = random_.below(4) == 0;
  if (is_weak) config.fsync = {FsyncPolicy::Kind::kInterval, random_.between(50, 1000) * kMs};
  config.batch_bytes_max = 16u << 10;
  config.segment_bytes = 1u << 20;
  config.tail_bytes = 0;
  config.producers_max = 8;
  config.election_timeout_ms = 100;
  config.heartbeat_ms = 20;
  config.spread_leaders = false;
  config.scrub_period_ns = 3 * kSecond;
  config.erase_period_ns = random_.pick({1u, 4u, 12u}) * kSecond;
  setting_.options = {.log_bytes_min = random_.pick({2000u, 8000u}), .dirty_ratio = 0};
  setting_.padding_bytes = random_.pick({0u, 0u, 300'000u});
  // Only a large base is read ahead and written behind.
  if (size_ <= 3 && world_.random_for("large bases").below(20) == 0)
    setting_.padding_bytes = 4'300'000;
  compacts_from_ = random_.pick({Time{0}, 2 * kSecond});  // the operator trims before that
  // One copy of everything must remain.
  if (size_ > 1 && !is_weak) harm_ = random_.pick({Harm::kRot, Harm::kLoss});
  return config;
}

std::string Run::run() {
  // A cluster of an older release has the features of snapshots, but not this one.
  supervise();
  operate();
  if (moves_) move();
  world_.after(random_.below(kSecond), [this] { next_fault(); });
  world_.after(kSecond, [this] { upgrade(); });
  if (!await("the end of the faults", [this] { return world_.now() >= 5 * kSecond; }))
    return world_.violation();
  world_.trace("run", "the faults are over");
  setting_.calm = true;
  setting_.options.mode = CompactionOptions::Mode::kOn;
  const auto are_up = [this] {
    return world_.now() > 6 * kSecond && !replaces_ && is_everywhere_ &&
           all_views([](const auto& view) { return view.compacted; });
  };
  (void)(await("all nodes", are_up) && write(20, "writes") && compact_all() && check_erasure() &&
         check_quiet_rot() && check_rot_before_pass() && check_delayed_wish() &&
         check_full_disks() && check_room() && check_end());
  return world_.violation();
}

/// A cluster that crashed while it was founded has no features either.
void Run::upgrade() {
  if (over_ || all_views([](const auto& view) { return view.compacted; })) return;
  world_.after(kSecond, [this] { upgrade(); });
  if (harm_ == Harm::kLoss && world_.now() < 5 * kSecond) return;  // one change at a time
  if (!replaces_)
    operator_->change_members({.change = client::MembersOptions::Change::kUpgrade},
                              [](const auto&) {});
}

void Run::supervise() {
  if (over_) return;
  world_.after(5 * kMs, [this] { supervise(); });
  for (Member& member : members_) {
    Node& node = member.node;
    if (!node.has_process() && world_.now() >= member.down_until) {
      if (!node.failure().empty()) member.down_until = world_.now() + 100 * kMs;
      if (!network_.has_power(node.number())) network_.power_on(node.number());
      member.stops = false;
      member.program = nullptr;
      node.start();
    }
    if (node.state() != Node::State::kUp || node.paused()) continue;
    if (!node.failure().empty()) return world_.report(node.name() + ": " + node.failure());
    if (member.stops) {
      if (member.program != nullptr) member.program->stop();
      if (member.program == nullptr || member.program->has_stopped()) node.stop();
      continue;
    }
    if (member.program == nullptr) member.program = &programs_.emplace_back(setting_, node);
    member.program->always_fails = member.always_fails;
    // The nodes hear of new options at different times.
    if (member.compacts && world_.now() >= compacts_from_ && random_.below(8) == 0)
      member.program->start_compaction();
    member.program->act();
  }
}

void Run::next_fault() {
  using Mode = CompactionOptions::Mode;
  if (setting_.calm) return;
  world_.after(random_.below(500 * kMs), [this] { next_fault(); });
  Member& member = members_[random_.below(size_)];
  const Time time = random_.below(700 * kMs);
  const std::function<void()> faults[] = {
      [&] { crash(member, /*loses_power=*/random_.coin()); },
      [&] {
        if (random_.coin()) return;
        for (Member& each : members_) crash(each, /*loses_power=*/true);
      },
      [&] { member.stops = true; },
      [&] {
        if (member.program != nullptr) member.program->stop_compaction();
      },
      [&] {
        member.node.pause();
        world_.after(time, [&member] { member.node.resume(); });
      },
      [&] { isolate(member, time); },
      [&] {
        world_.trace(member.node.name(), "has a full disk");
        member.disk().capacity_pages = member.disk().pages_in_use();
        world_.after(time, [&member] { member.disk().capacity_pages = ~std::uint64_t{0}; });
      },
      [&] { harm_disk(member); },
      [&] {
        setting_.options.mode = random_.pick({Mode::kOff, Mode::kDropBase});
        world_.after(time / 2, [this] {
          setting_.options.mode = Mode::kOn;
          if (setting_.calm || random_.below(3) != 0) return;
          for (Member& each : members_) crash(each, /*loses_power=*/true);
        });
      },
  };
  random_.pick(faults)();
}

void Run::crash(Member& member, bool loses_power) {
  if (!member.node.has_process()) return;
  ++setting_.counts["crashes"];
  member.down_until = std::max(member.down_until, world_.now() + random_.below(400 * kMs));
  loses_power ? member.node.power_off() : member.node.kill();
}

void Run::isolate(Member& member, Time time) {
  const std::size_t one = member.node.number();
  world_.trace(member.node.name(), "is cut off");
  for (std::size_t other = 0; other < size_; ++other) {
    if (other == one) continue;
    network_.cut(one, other), network_.cut(other, one);
    world_.after(time,
                 [this, one, other] { network_.mend(one, other), network_.mend(other, one); });
  }
}

/// Bases rot on one node, or one node loses its disk and is replaced.
void Run::harm_disk(Member& member) {
  using Change = client::MembersOptions::Change;
  look_at_disks();
  if (harm_ == Harm::kRot)
    world_.trace("run", members_.back().disk().rot(".snapshot").value_or("no rot"));
  const auto is_ready = [](const auto& view) { return view.compacted || view.elsewhere; };
  if (harm_ != Harm::kLoss || !all_views(is_ready)) return;
  harm_ = Harm::kNone;
  replaces_ = true;
  ++setting_.counts["lost disks"];
  world_.trace(member.node.name(), "loses its disk");
  member.node.power_off();
  member.disk().wipe();
  member.down_until = ~Time{0};
  operator_->change_members(
      {.change = Change::kJoin, .address = member.node.config().listen, .token = 1},
      [this, &member](const client::MembersOutcome& joined) {
        newcomer_ = joined.node;
        operator_->change_members(
            {.change = Change::kReplace, .node = member.node.id(), .by = newcomer_},
            [](const auto&) {});
        member.node.join_as(newcomer_, joined.catalogue);
        member.down_until = 0;
      });
}

/// When the faults are over, the log returns to all nodes.
void Run::move() {
  if (over_ || (world_.now() > 6 * kSecond && is_everywhere_)) return;
  world_.after(100 * kMs + random_.below(700 * kMs), [this] { move(); });
  client::MembersOptions wish{
      .change = client::MembersOptions::Change::kPlace, .timeout_ms = 100, .group = kLog};
  if (setting_.calm) {
    wish.replicas = client::MembersOptions::kEverywhere;
  } else {
    for (const Member& member : members_) wish.nodes.push_back(member.node.id());
    random_.shuffle(std::span(wish.nodes));
    wish.nodes.resize(3);
  }
  operator_->ask([wish](client::Client& client) { client.members(1, wish); });
}

/// Trims, also into a batch, and whether or not the log is compacted.
void Run::operate() {
  if (setting_.calm) return;
  world_.after(random_.below(600 * kMs), [this] { operate(); });
  ask_trim();
}

void Run::ask_trim() {
  const Index first(random_.between(last_data_.value() / 2, last_data_.value()) + 1);
  asked_trims_.insert(first);
  operator_->ask(
      [first](client::Client& client) { client.trim(0, kLog, first, /*timeout_ms=*/300); });
}

int simulate(int argc, const char* const* argv, bool moves) {
  std::uint64_t first = 0, last = 0;
  if (argc < 3 || std::sscanf(argv[2], "%" SCNu64 "..%" SCNu64, &first, &last) < 1) return 2;
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  Counts counts;
  for (std::uint64_t seed = first; seed <= std::max(first, last); ++seed, ++counts["seeds"]) {
    const std::string violation = Run(seed, moves, /*trace=*/argc > 3, counts).run();
    if (!violation.empty())
      return std::printf("seed %" PRIu64 " fails: %s\n", seed, violation.c_str()), 1;
  }
  for (const auto& [what, count] : counts) std::printf("%" PRIu64 " %s\n", count, what.c_str());
  return 0;
}

}  // namespace sluice::sim::compacted
