#include "tools/bench/consumers.h"

#include <pthread.h>
#include <time.h>

#include <algorithm>
#include <atomic>
#include <exception>
#include <future>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "tools/bench/dialer.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/client/answers.h"

namespace sluice::tools {

/// A thread with one or more consumers, each with a client.
class BenchConsumers::Runner : private client::Events {
 public:
  /// Returns when all clients of `target` are connected to `nodes`. Throws Failure, UsageError.
  Runner(const ClusterOptions& target, const std::vector<NodeId>& nodes, std::uint32_t groups)
      : clients_(target.clients), groups_(groups) {
    std::promise<void> ready;
    std::future<void> outcome = ready.get_future();
    thread_ =
        std::jthread([this, &target, &nodes, ready = std::move(ready)](
                         const std::stop_token& stop) mutable { run(target, nodes, ready, stop); });
    outcome.get();
  }

  [[nodiscard]] std::uint32_t clients() const { return clients_; }
  /// Takes a consumer for each client. The tags of consumer n begin at n times the groups.
  void start(std::vector<BenchConsumer> consumers) {
    const std::lock_guard lock(mutex_);
    consumers_ = std::move(consumers);
    loop_->link().wake();
  }

  /// Calls `what` with each consumer, between two answers.
  template <class F>
  void for_each(const F& what) {
    const std::lock_guard lock(mutex_);
    for (const BenchConsumer& consumer : consumers_) what(consumer);
  }
  /// Takes no lock, so that the load does not wait for a consumer.
  [[nodiscard]] std::uint64_t received() const { return received_; }
  void measure_from(std::uint64_t from_ns) { measured_from_ns_ = from_ns; }

  [[nodiscard]] std::uint64_t cpu_ns() {
    clockid_t clock = 0;
    timespec used{};
    if (::pthread_getcpuclockid(thread_.native_handle(), &clock) == 0)
      ::clock_gettime(clock, &used);
    return static_cast<std::uint64_t>(used.tv_sec * 1'000'000'000 + used.tv_nsec);
  }

 private:
  void run(const ClusterOptions& target, const std::vector<NodeId>& nodes,
           std::promise<void>& ready, const std::stop_token& stop) {
    std::optional<BenchClients> loop;
    try {
      loop_ = &loop.emplace(target, static_cast<client::Events&>(*this));
      dialer_.emplace(*loop, clients_, nodes, target.timeout_ms);
      for (; !dialer_->done(); loop->turn()) dialer_->submit();
      dialer_.reset();
    } catch (...) {
      return ready.set_exception(std::current_exception());
    }
    ready.set_value();
    loop->link().set_tick_ms(100);  // for reads that are tried again
    const std::stop_callback wake(stop, [&loop] { loop->link().wake(); });
    while (!stop.stop_requested()) {
      submit();
      loop->turn();
    }
  }

  void submit() {
    const std::lock_guard lock(mutex_);
    const std::uint64_t now_ns = monotonic_ns();
    for (std::size_t i = 0; i < consumers_.size(); ++i) consumers_[i].submit((*loop_)[i], now_ns);
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override {
    if (dialer_) return dialer_->on_read(tag, outcome);
    const std::lock_guard lock(mutex_);
    BenchConsumer& consumer = consumers_[tag / groups_];
    const std::uint64_t before = consumer.received();
    consumer.measure_from(measured_from_ns_);
    consumer.on_read(tag, outcome, monotonic_ns());
    received_ += consumer.received() - before;
  }

  const std::uint32_t clients_;
  const std::uint32_t groups_;
  BenchClients* loop_ = nullptr;  // on the stack of the thread
  std::optional<BenchDialer> dialer_;
  std::mutex mutex_;
  std::vector<BenchConsumer> consumers_;
  std::atomic<std::uint64_t> received_ = 0;
  std::atomic<std::uint64_t> measured_from_ns_ = ~std::uint64_t{0};
  std::jthread thread_;  // the last member, so it ends first
};

BenchConsumers::BenchConsumers(BenchLoop& loop, const BenchSettings& settings, std::uint64_t run_id)
    : loop_(loop), settings_(settings), run_id_(run_id), leaders_(settings.report.groups) {
  if (settings.report.consumers == 0) return;
  if (settings.report.consume_at == "follower" && loop.node_ids().size() < 2)
    throw Failure("--consume-at follower: --cluster names only one node");
  connect();
  loop.wait_ready();
  for (const client::NodeStatus& node : loop.statuses()) {
    for (const client::GroupState& group : node.groups) {
      const auto position = loop.groups().position_of(group.group, leaders_.size());
      if (is_leader(group) && position)
        leaders_[*position] = {group.commit_index.next(), node.node};
    }
  }
}

BenchConsumers::~BenchConsumers() = default;

void BenchConsumers::connect() {
  const BenchReport& asked = settings_.report;
  loop_.begin_phase("connecting " + counted(asked.consumers, "consumer"));
  const std::uint32_t threads = std::min(asked.consumers, kThreadsMax);
  ClusterOptions target = settings_.target;
  target.busy_poll_us = asked.busy_poll_us;
  for (std::uint32_t thread = 0; thread < threads; ++thread) {
    target.clients = (asked.consumers + thread) / threads;
    runners_.push_back(std::make_unique<Runner>(target, loop_.node_ids(), asked.groups));
  }
}

void BenchConsumers::begin_behind(const std::vector<Index>& ends) {
  for (std::size_t group = 0; group < leaders_.size(); ++group)
    leaders_[group].from = std::max(leaders_[group].from, ends[group].next());
}

/// At followers, the consumers and their groups take turns among the other nodes.
std::vector<BenchConsumer::Start> BenchConsumers::starts_of(std::size_t consumer) const {
  std::vector<BenchConsumer::Start> starts = leaders_;
  if (settings_.report.consume_at != "follower") return starts;
  for (std::size_t group = 0; group < starts.size(); ++group) {
    std::vector<NodeId> others = loop_.node_ids();
    std::erase(others, starts[group].node);
    starts[group].node = others.at((consumer + group) % others.size());
  }
  return starts;
}

void BenchConsumers::start() {
  started_ns_ = monotonic_ns();
  const BenchReport& asked = settings_.report;
  const BenchPayload payload = settings_.payload(run_id_);
  std::size_t number = 0;
  for (const auto& runner : runners_) {
    std::vector<BenchConsumer> consumers;
    consumers.reserve(runner->clients());
    for (std::uint64_t i = 0; i < runner->clients(); ++i)
      consumers.emplace_back(starts_of(number++), payload, settings_.target.timeout_ms,
                             i * asked.groups, loop_.groups());
    runner->start(std::move(consumers));
  }
}

void BenchConsumers::measure_from(std::uint64_t from_ns) {
  for (const auto& runner : runners_) runner->measure_from(from_ns);
}

std::uint64_t BenchConsumers::received() const {
  std::uint64_t sum = 0;
  for (const auto& runner : runners_) sum += runner->received();
  return sum;
}

std::uint64_t BenchConsumers::cpu_ns() const {
  std::uint64_t sum = 0;
  for (const auto& runner : runners_) sum += runner->cpu_ns();
  return sum;
}

void BenchConsumers::finish(const std::vector<Index>& ends, BenchReport& report) {
  const std::uint64_t load_end_ns = monotonic_ns();
  const std::uint64_t give_up_ns =
      load_end_ns + std::uint64_t{settings_.target.timeout_ms} * 1'000'000;
  const auto is_behind = [&](const std::unique_ptr<Runner>& runner) {
    std::uint64_t unread = 0;
    runner->for_each([&](const BenchConsumer& consumer) { unread += consumer.unread(ends); });
    return unread > 0;
  };
  loop_.begin_phase("waiting until the consumers have read all entries");
  while (!report.interrupted && monotonic_ns() < give_up_ns &&
         std::ranges::any_of(runners_, is_behind)) {
    loop_.turn();
  }

  ConsumedFigures& figures = report.consumed;
  BenchConsumer::CaughtUp slowest;
  for (const auto& runner : runners_) {
    runner->for_each([&](const BenchConsumer& consumer) {
      figures.latency_ns.merge(consumer.latency_ns());
      figures.missed += consumer.missed();
      figures.unread += consumer.unread(ends);
      const auto caught_up = consumer.caught_up().value_or(BenchConsumer::CaughtUp{give_up_ns, 0});
      if (caught_up.at_ns > slowest.at_ns) slowest = caught_up;
      if (report.problem.empty() && !consumer.problem().empty()) {
        report.problem = consumer.problem();
        report.not_equal = true;
      }
    });
  }
  runners_.clear();
  // It is no success to reach the end because the load stopped, or by a jump over trimmed entries.
  if (report.backlog_bytes == 0 || slowest.at_ns >= load_end_ns || figures.missed > 0) return;
  const double seconds = static_cast<double>(slowest.at_ns - started_ns_) / 1e9;
  figures.caught_up_s = seconds;
  figures.catch_up_entries_per_s = static_cast<double>(slowest.received) / seconds;
}

}  // namespace sluice::tools
