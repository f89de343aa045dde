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

#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/answers.h"

namespace sluice::tools {

/// The thread of one consumer.
class BenchConsumers::Runner : private client::Events {
 public:
  /// Returns when the thread has its client. Throws what ClientLoop throws.
  Runner(const ClusterOptions& target, BenchConsumer consumer) : consumer_(std::move(consumer)) {
    std::promise<void> ready;
    std::future<void> outcome = ready.get_future();
    thread_ = std::jthread([this, &target, ready = std::move(ready)](
                               const std::stop_token& stop) mutable { run(target, ready, stop); });
    outcome.get();
  }

  /// Calls `what` with the consumer, between two of its answers.
  template <class F>
  auto with(F&& what) {
    const std::lock_guard lock(mutex_);
    return what(consumer_);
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
  void run(const ClusterOptions& target, std::promise<void>& ready, const std::stop_token& stop) {
    std::optional<ClientLoop> loop;
    try {
      loop.emplace(target, static_cast<client::Events&>(*this));
    } catch (...) {
      return ready.set_exception(std::current_exception());
    }
    ready.set_value();
    loop->set_tick_ms(100);  // for reads that are tried again
    const std::stop_callback wake(stop, [&loop] { loop->wake(); });
    while (!stop.stop_requested()) {
      with([&](BenchConsumer& consumer) { consumer.submit(loop->client(), monotonic_ns()); });
      loop->turn();
    }
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override {
    with([&](BenchConsumer& consumer) {
      consumer.measure_from(measured_from_ns_);
      consumer.on_read(tag, outcome, monotonic_ns());
      received_ = consumer.received();
    });
  }

  std::mutex mutex_;
  BenchConsumer consumer_;
  std::atomic<std::uint64_t> received_ = 0;
  std::atomic<std::uint64_t> measured_from_ns_ = ~std::uint64_t{0};
  std::jthread thread_;  // the last member, so it ends first
};

BenchConsumers::BenchConsumers(BenchLoop& loop, const BenchSettings& settings, std::uint64_t run_id)
    : loop_(loop), settings_(settings), run_id_(run_id), leaders_(settings.report.groups) {
  if (settings.report.consumers == 0) return;
  loop.wait_ready();
  if (settings.report.consume_at == "follower" && loop.node_ids().size() < 2)
    throw Failure("--consume-at follower: --cluster names only one node");
  for (const client::NodeStatus& node : loop.board().nodes()) {
    for (const client::GroupState& group : node.groups) {
      if (is_leader(group) && group.group.value() < leaders_.size())
        leaders_[group.group.value()] = {group.commit_index.next(), node.node};
    }
  }
}

BenchConsumers::~BenchConsumers() = default;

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
  ClusterOptions target = settings_.target;
  target.clients = 1;
  const BenchReport& asked = settings_.report;
  for (std::size_t i = 0; i < asked.consumers; ++i) {
    runners_.push_back(std::make_unique<Runner>(
        target,
        BenchConsumer(starts_of(i), BenchPayload(run_id_, asked.entry_bytes), target.timeout_ms)));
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
    return runner->with([&](const BenchConsumer& consumer) { return consumer.unread(ends) > 0; });
  };
  while (!report.interrupted && monotonic_ns() < give_up_ns &&
         std::ranges::any_of(runners_, is_behind)) {
    loop_.turn();
  }

  ConsumedFigures& figures = report.consumed;
  BenchConsumer::CaughtUp slowest;
  for (const auto& runner : runners_) {
    runner->with([&](const BenchConsumer& consumer) {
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
