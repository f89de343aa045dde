// Three nodes for transaction_simulation.cc, with the real state, coordinators and gates. The logs
// are vectors. Each node learns late of the state and of its leaderships.
#pragma once

#include <array>
#include <deque>
#include <random>
#include <stdexcept>

#include "tests/kafka/snapshot_bytes.h"
#include "tools/listeners/kafka/groups/coordinator.h"
#include "tools/listeners/kafka/transactions/coordinator.h"
#include "tools/listeners/kafka/transactions/gate.h"
#include "tools/listeners/kafka/transactions/joiner.h"

namespace sluice::kafka::test {

constexpr std::size_t kNodes = 3, kLogs = 3;
/// The topic has one more partition, the input. Only its offsets are simulated.
constexpr GroupId kStateGroup{1}, kInput{2 + kLogs};
inline GroupId group_of(std::size_t log) { return GroupId(static_cast<std::uint32_t>(log) + 2); }
inline std::size_t log_of(GroupId group) { return group.value() - 2; }

inline void require(bool holds, const char* rule) {
  if (!holds) throw std::runtime_error(rule);
}

struct Batch {
  std::int64_t producer = 0;
  Decision marker = Decision::kNone;
  std::size_t work = 0;  // of a record: its transaction, as the clients count them
  std::int64_t time_ms = 0;
};

struct StateEntry {
  std::string command;
  Term term{};
  std::int64_t time_ms = 0;

  Verdict apply_to(State& state, std::size_t position) const {
    return state.apply({.index = Index(position + 1),
                        .term = term,
                        .data = slice_of(command),
                        .time_ns = static_cast<std::uint64_t>(time_ms) * 1'000'000});
  }
};

struct World {
  using Job = std::function<void()>;
  struct Log {
    std::vector<Batch> batches;
    std::size_t leader = 0;
    Term term{};
  };

  std::size_t pick(std::size_t count) { return random() % count; }
  std::int64_t up_to(std::size_t ms) { return static_cast<std::int64_t>(pick(ms)); }
  bool fault(std::size_t percent) { return has_faults && pick(100) < percent; }
  std::int64_t delay_ms() { return 1 + up_to(fault(5) ? 250 : 3); }
  void after(std::int64_t ms, Job job) { events.emplace(now_ms + ms, std::move(job)); }
  /// The jobs of one `queue_ms` keep their order.
  void in_order(std::int64_t& queue_ms, Job job) {
    queue_ms = std::max(queue_ms, now_ms + delay_ms());
    events.emplace(queue_ms, std::move(job));
  }
  void run_for(std::int64_t ms) {
    const std::int64_t end_ms = now_ms + ms;
    while (!events.empty() && events.begin()->first <= end_ms) {
      const auto event = events.extract(events.begin());
      now_ms = event.key();
      event.mapped()();
    }
    now_ms = end_ms;
  }
  void commit(const Command& command) {
    entries.push_back({encode_command(command), term, now_ms});
    on_entry();
  }

  std::mt19937_64 random;
  std::int64_t now_ms = 100'000;
  bool has_faults = true;
  std::multimap<std::int64_t, Job> events;
  std::array<Log, kLogs> logs;
  std::vector<StateEntry> entries;
  std::size_t coordinator = 0;
  Term term{1};
  Job on_entry;
};

class Node final : TransactionGate::Host, TransactionCoordinator::Host, Coordinator::Host {
 public:
  struct LogView {
    Term term{};  // 0: it does not lead
    std::int64_t end = 0;
    std::int64_t stable = 0;  // as a reader saw it last in this term
  };

  Node(World& world, std::size_t number) : world_(world), number_(number) {}

  /// Runs `job` when the node has the state's present entries.
  void catch_up(const World::Job& job) {
    world_.in_order(state_ms_, [this, job, end = world_.entries.size()] {
      while (applied_ < end) apply_next();
      job();
    });
  }

  void lead(Term term) {
    coordinator.reset();
    groups.reset();
    if (term == Term{}) return;
    coordinator.emplace(term, state.transactions(),
                        static_cast<TransactionCoordinator::Host&>(*this));
    groups.emplace(term, state, static_cast<Coordinator::Host&>(*this));
  }

  void see_log(std::size_t log) {
    const World::Log& now = world_.logs[log];
    const Term term = now.leader == number_ ? now.term : Term{};
    world_.in_order(views_ms_, [this, log, term, end = std::ssize(now.batches)] {
      views[log] = {term, end, term == views[log].term ? views[log].stable : 0};
      gate.on_group(group_of(log), term);
    });
  }

  /// As the Appender, which can hold an admitted batch.
  void produce(const std::string& id, ProducerName producer, std::size_t log, std::size_t work,
               bool adds, const std::function<void(Verdict)>& done) {
    const auto store = [=, this] {
      const Term term = gate.term_for(producer, group_of(log));
      if (term == Term{}) return done({ErrorCode::kNotLeaderOrFollower});
      append(log, term, {producer.id, Decision::kNone, work}, [done](std::optional<LogPoint> end) {
        done({end ? ErrorCode::kNone : ErrorCode::kNotLeaderOrFollower});
      });
    };
    if (gate.admits(id, producer, group_of(log))) return world_.after(world_.delay_ms(), store);
    gate.wait(id, producer, group_of(log), adds,
              [=](ErrorCode error) { error == ErrorCode::kNone ? store() : done({error}); });
  }

  void propose(const command::Transact& command, std::function<void(Verdict)> done) override {
    submit(command, done);
  }

  State state{kStateGroup};
  std::array<LogView, kLogs> views;
  std::array<TransactionSlot, kLogs> slots;
  TransactionGate gate{*this};
  TransactionJoiner joiner{*this};
  std::optional<TransactionCoordinator> coordinator;
  std::optional<Coordinator> groups;

 private:
  void apply_next() {
    if (world_.fault(1) && world_.fault(20)) restore(state, snapshot_of(state));
    state.forget_changes();
    const Verdict verdict = world_.entries[applied_].apply_to(state, applied_);
    for (const GroupId log : state.transactions().changed()) {
      slot(log).set_known(
          std::make_shared<PartitionTransactions>(state.transactions().partition(log)));
      if (slot(log).is_led) world_.after(world_.delay_ms(), [this, log] { gate.on_known(log); });
    }
    if (coordinator) coordinator->on_state();
    joiner.on_state(state.transactions());
    if (const auto reply = replies_.extract(applied_++)) reply.mapped()(verdict);
  }

  void submit(const Command& command, const std::function<void(Verdict)>& done) {
    world_.in_order(commands_ms_, [=, this] {
      const bool fails = world_.fault(2);
      if (!fails) replies_[world_.entries.size()] = done;
      if (!fails || world_.fault(50)) world_.commit(command);
      if (fails) done({ErrorCode::kCoordinatorNotAvailable});
    });
  }

  /// The term 0 stands for any, as in the engine. A retry of a record is stored once.
  void append(std::size_t log, Term term, Batch batch,
              const std::function<void(std::optional<LogPoint>)>& done) {
    // The engine has no free buffer, for several elections.
    if (batch.work == 0 && world_.fault(3))
      appends_ms_ = std::max(appends_ms_, world_.now_ms + 1500);
    world_.in_order(appends_ms_, [=, this]() mutable {
      auto& [batches, leader, present] = world_.logs[log];
      if (leader != number_ || (term != Term{} && term != present) || world_.fault(5))
        return done(std::nullopt);
      batch.time_ms = world_.now_ms;
      if (batch.work == 0 || std::ranges::count(batches, batch.work, &Batch::work) == 0)
        batches.push_back(batch);
      see_log(log);
      std::optional<LogPoint> end = LogPoint{std::ssize(batches)};
      if (world_.fault(5)) end.reset();
      world_.in_order(views_ms_, [done, end] { done(end); });
    });
  }

  TransactionSlot& slot(GroupId log) override { return slots.at(log_of(log)); }
  std::int64_t high_watermark(GroupId log) const override { return views[log_of(log)].end; }
  void read_state(std::function<void(bool)> done) override {
    if (world_.fault(10)) return world_.after(1, [done] { done(false); });
    catch_up([this, done] { world_.after(world_.delay_ms(), [done] { done(true); }); });
  }
  void check_batch(const std::string& id, ProducerName producer, GroupId log,
                   std::function<void(std::optional<ErrorCode>)> done) override {
    read_state([=, this](bool is_read) {
      done(is_read ? std::optional(state.transactions().check_batch(id, producer, log))
                   : std::nullopt);
    });
  }
  void add_partition(const std::string& id, ProducerName producer, GroupId log,
                     std::function<void(std::optional<ErrorCode>)> done) override {
    const auto answer = [this, done, asked_ms = world_.now_ms](ErrorCode error) {
      require(error != ErrorCode::kConcurrentTransactions ||
                  world_.now_ms >= asked_ms + TransactionCoordinator::kHoldMs,
              "a batch waits for the previous transaction");
      const bool is_known = error != ErrorCode::kCoordinatorNotAvailable;
      world_.after(world_.delay_ms(),
                   [=] { done(is_known ? std::optional(error) : std::nullopt); });
    };
    world_.after(world_.delay_ms(), [=, this, end = high_watermark(log)] {
      joiner.join(state.transactions(), {id, producer, {{log, end}}}, answer);
    });
  }
  void append_marker(GroupId log, Term term, ProducerName producer, bool commits,
                     std::function<void(std::optional<LogPoint>)> done) override {
    append(log_of(log), term, {producer.id, commits ? Decision::kCommit : Decision::kAbort}, done);
  }
  void propose(const command::Marked& marked, std::function<void()> on_failure) override {
    submit(command::Transact{marked}, [on_failure](Verdict verdict) {
      if (verdict.error == ErrorCode::kCoordinatorNotAvailable) on_failure();
    });
  }
  void retry_later(std::function<void()> job) override {
    world_.after(20 + world_.delay_ms(), job);
  }
  void wake_readers(GroupId) override {}

  void propose(const Command& command, std::function<void(ErrorCode)> done) override {
    submit(command, [done](Verdict verdict) { done(verdict.error); });
  }
  std::int64_t steady_ns() const override { return world_.now_ms * 1'000'000; }
  std::int64_t wall_ms() const override { return world_.now_ms; }
  std::int64_t now_ms() const override { return world_.now_ms; }
  std::uint64_t random() override { return world_.random(); }

  World& world_;
  const std::size_t number_;
  std::size_t applied_ = 0;
  std::map<std::size_t, std::function<void(Verdict)>> replies_;  // by the position of the entry
  std::int64_t state_ms_ = 0, commands_ms_ = 0, appends_ms_ = 0, views_ms_ = 0;
};

}  // namespace sluice::kafka::test
