#include "engine/simulator/node.h"

#include <algorithm>
#include <utility>

#include "engine/node/node_start.h"
#include "engine/simulator/sim_io.h"

namespace sluice::sim {

struct Node::Running {
  std::unique_ptr<shard::NodeStart> start;
  std::uint32_t opened = 0, not_opened = 0, ended = 0;
  bool stop_asked = false;
  std::shared_ptr<shard::NodeFacts> departs;  // after stop_when_relieved()
};

Node::Node(World& world, Network& network, Machine& machine, Config config, Watcher& watcher)
    : world_(world),
      network_(network),
      machine_(machine),
      config_(std::move(config)),
      watcher_(watcher) {
  identity_.shards = config_.shards;
  config_.on_notice = [this](const Notice& notice) { world_.trace(name(), notice.line()); };
}

Node::~Node() { end_process(); }

void Node::end_process() {
  if (process_ == nullptr) return;
  process_->kill();
  running_.reset();
  shards_.clear();
  past_.push_back(std::move(process_));
}

void Node::join_as(NodeId id, std::vector<std::byte> catalogue) {
  SLUICE_CHECK(!has_process());
  config_.node_id = id;
  config_.peers.clear();
  config_.catalogue = std::move(catalogue);
  final = replaced = false;
}

void Node::start() {
  SLUICE_CHECK(!has_process());
  end_process();
  ++starts_;
  failure_.clear();
  misdirected_reads_before_ = machine_.disk->misdirected_reads();
  state_ = State::kStarting;
  world_.trace(name(), "start");
  process_ = std::make_unique<Process>(
      world_, network_, machine_,
      world_.random_for("process", machine_.number * 1000 + starts_).next());
  process_->on_sent = [this](const Socket& socket, std::span<const std::byte> bytes) {
    watcher_.on_sent(*this, socket, bytes);
  };
  running_ = std::make_unique<Running>();
  process_->spawn([this](SimIo& io) { main(io); });
}

std::string Node::open(SimIo& io) {
  Config config = config_;
  config.shards = wanted_shards;
  auto opened = shard::NodeStart::open(io, config, config_.shards);
  if (!opened) return opened.error();
  if (auto why = (*opened)->prepare_streams(); !why.empty()) return why;
  identity_ = (*opened)->shard_options(ShardId(0)).identity;
  running_->start = std::move(*opened);
  return {};
}

bool Node::may_refuse_shards(const std::string& why) const {
  const auto says = [&](const char* words) { return why.contains(words); };
  return says("is full") || says("No space") ||
         (says("cannot change from") && machine_.disk->has_failed());
}

/// What engine/engine.cc does with threads.
void Node::main(SimIo& io) {
  std::string why = open(io);
  if (wanted_shards != 0 && may_refuse_shards(why)) {
    world_.trace(name(), why);
    wanted_shards = 0;
    why = open(io);
  }
  if (!why.empty()) {
    failure_ = why;
    world_.trace(name(), failure_);
    state_ = State::kFailed;
    check_handles();
    return;
  }
  const std::uint32_t count = running_->start->shards();
  shards_.assign(count, nullptr);
  for (std::uint32_t i = 0; i < count; ++i) {
    process_->spawn([this, i](SimIo& shard_io) { run_shard(shard_io, ShardId(i)); });
  }
  while (running_->ended < count) process_->park(io);
  running_->start.reset();
  state_ = failure_.empty() ? State::kDown : State::kFailed;
  world_.trace(name(), failure_.empty() ? "stopped" : failure_);
  check_handles();
}

void Node::check_handles() {
  if (process_->handles_open() != 0) {
    world_.report(name() + ": " + std::to_string(process_->handles_open()) +
                  " descriptors are open at the end of the process: " + process_->handles_text());
  }
  watcher_.on_gone(*this);
}

void Node::run_shard(SimIo& io, ShardId id) {
  Running& running = *running_;
  const auto count = static_cast<std::uint32_t>(shards_.size());
  shard::Shard::Options options = running.start->shard_options(id);
  options.founds_with_features = founds_with_features;
  options.incarnation_timeouts = 2;  // runs are short
  if (rests_early) options.many_groups = 0;
  if (idle) {
    options.idle_groups = idle->groups;
    options.idle_after_ns = idle->after;
  }
  options.small_writes = small_writes;
  options.hand_over = [this](ShardId to, net::Connection::Moved moved) {
    shard::Shard* const shard = shards_[to.value()];
    if (shard == nullptr || !shard->mailbox().hand_over(moved)) {
      process_->close_handle(moved.socket);
    }
  };
  options.on_members = [this](const shard::Mailbox::News& news) {
    for (shard::Shard* shard : shards_) {
      if (shard != nullptr) shard->mailbox().tell(news);
    }
  };
  options.on_full_disk = [this] {
    for (shard::Shard* shard : shards_) {
      if (shard != nullptr) shard->mailbox().want_space();
    }
  };
  options.on_failure = [this](const std::string& why) {
    if (failure_.empty()) failure_ = why;
    world_.trace(name(), why);
    stop();
  };
  auto opened = shard::Shard::open(io, std::move(options));
  if (!opened) {
    if (failure_.empty()) failure_ = opened.error();
    world_.trace(name(), opened.error());
    ++running.not_opened;
    ++running.ended;
    process_->wake_all();
    return;
  }
  std::unique_ptr<LocalProducer> producer;            // outlives the shard, which names its port
  std::unique_ptr<CountedProducer> counted_producer;  // likewise
  std::unique_ptr<shard::Shard> shard = std::move(*opened);
  watcher_.on_recovered(*this, *shard);
  shards_[id.value()] = shard.get();
  ++running.opened;
  process_->wake_all();
  while (running.opened + running.not_opened < count) process_->park(io);
  if (running.not_opened > 0 || running.stop_asked) shard->mailbox().request_stop();
  if (running.not_opened == 0 && state_ == State::kStarting) {
    state_ = State::kUp;
    lost_power_ = false;
    world_.trace(name(), "up");
  }
  const LocalProducer::Place place{.node = name(),
                                   .machine = machine_.number,
                                   .start = starts_,
                                   .shard = id,
                                   .shards = count,
                                   .batch_bytes_max = config_.batch_bytes_max};
  if (local != nullptr && id.value() < local->groups) {
    producer = std::make_unique<LocalProducer>(*local, place, io);
    producer->attach(shard->mailbox());
  }
  if (counted != nullptr && id.value() < counted->shared.groups) {
    counted_producer = std::make_unique<CountedProducer>(*counted, place, shard->groups(), io);
    counted_producer->attach(shard->mailbox());
  }
  // The watcher must not outlive what it looks at, however this ends.
  struct Leave {
    std::vector<shard::Shard*>& shards;
    std::size_t at;
    ~Leave() { shards[at] = nullptr; }
  } leave{shards_, id.value()};
  while (!shard->stopped()) {
    shard->step();
    watcher_.on_step(*this, *shard);
    if (!running.stop_asked && running.departs && running.departs->vitals.may_stop()) stop();
    if (producer) producer->check_acknowledged();
    if (counted_producer) counted_producer->check_acknowledged();
  }
  shard->run();  // it has stopped: awaits what is in flight
  shards_[id.value()] = nullptr;
  shard.reset();
  ++running.ended;
  process_->wake_all();
}

void Node::stop() {
  if (running_ == nullptr) return;
  unproven_at_end_ = unproven();
  running_->stop_asked = true;
  for (shard::Shard* shard : shards_) {
    if (shard != nullptr) shard->mailbox().request_stop();
  }
}

void Node::stop_when_relieved() {
  if (state_ != State::kUp) return stop();
  running_->departs = running_->start->shard_options(ShardId(0)).node;
  running_->departs->vitals.set_asked_to_stop();
}

void Node::kill() {
  if (!has_process()) return;
  world_.trace(name(), "killed");
  unproven_at_end_ = unproven();
  process_->kill();
  watcher_.on_gone(*this);
  end_process();
  state_ = State::kDown;
}

void Node::claim(std::vector<GroupId> groups) {
  SLUICE_CHECK(state_ == State::kUp);
  running_->start->shard_options(ShardId(0)).node->listeners.claim(this, std::move(groups));
}

bool Node::unproven() const {
  if (lost_power_ || state_ != State::kUp) return lost_power_ || unproven_at_end_;
  return std::ranges::any_of(
      shards_, [](const shard::Shard* shard) { return shard != nullptr && shard->unproven(); });
}

void Node::power_off() {
  world_.trace(name(), "loses power");
  unproven_at_end_ = unproven();
  lost_power_ = may_run_weakly || config_.fsync.kind != FsyncPolicy::Kind::kAlways;
  ++machine_.boots;
  network_.power_off(machine_.number);
  machine_.disk->crash();
  if (!has_process()) return;
  process_->power_off();
  watcher_.on_gone(*this);
  end_process();
  state_ = State::kDown;
}

void Node::pause() {
  if (!has_process() || process_->paused()) return;
  world_.trace(name(), "paused");
  process_->pause();
}

void Node::resume() {
  if (!has_process() || !process_->paused()) return;
  world_.trace(name(), "resumed");
  process_->resume();
}

}  // namespace sluice::sim
