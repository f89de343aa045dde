// Runs the Coordinator on the thread of the machine while this node leads the state group, and
// passes the requests of consumer groups to it.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>

#include "tools/listeners/kafka/control/local_store.h"
#include "tools/listeners/kafka/dispatcher.h"
#include "tools/listeners/kafka/groups/coordinator.h"

namespace sluice::kafka {

class TransactionService;

class GroupService final : private Coordinator::Host {
 public:
  /// `store` outlives the service. `warn` gets the remedy for a refused user.
  GroupService(NodeId node, LocalStore& store, std::int32_t consumer_session_ms,
               std::function<void(std::string)> warn);

  void add_routes(Dispatcher& dispatcher);
  /// Adds TxnOffsetCommit.
  void add_routes(Dispatcher& dispatcher, TransactionService& transactions);
  /// Call it before LocalStore::stop(), and destroy the service after that.
  void stop_timer() { timer_ = {}; }

  /// On the thread of the machine: ends the coordinator, and begins a new one unless `term` is 0.
  void lead(const State& state, Term term);
  /// On the thread of the machine, after each change of the state.
  void update_warning();

  /// Returns Coordinator::warning() on any thread. It is empty while this node does not coordinate.
  [[nodiscard]] std::string warning() const;

 private:
  using Handler = std::move_only_function<void(Coordinator*, ErrorCode)>;
  /// Calls `handler` with the coordinator, or with nullptr and the reason.
  void visit(bool linearizable, Handler handler);
  template <class Request, class Function>
  void route(Dispatcher& dispatcher, Function function);
  void explain_refusal(const Caller& caller, std::string_view group);
  /// Calls the coordinator, then the outcomes that arrived inside that call, and sets the timer.
  void run(std::move_only_function<void()> work);
  void wake_at(std::int64_t time_ms);
  void run_timer(const std::stop_token& stop);

  void propose(const Command& command, std::function<void(ErrorCode)> done) override;
  [[nodiscard]] std::int64_t now_ms() const override;
  [[nodiscard]] std::uint64_t random() override;

  const NodeId node_;
  LocalStore& store_;
  const std::int32_t consumer_session_ms_;
  const std::function<void(std::string)> warn_;
  std::int64_t warn_at_ms_ = 0;  // of the dispatcher's thread

  // Of the machine's thread.
  std::optional<Coordinator> coordinator_;
  std::deque<std::move_only_function<void()>> work_;
  bool runs_ = false;
  std::random_device random_;

  mutable std::mutex mutex_;
  std::string warning_;
  std::condition_variable_any changed_;
  std::int64_t wake_ms_ = kNeverMs;
  std::jthread timer_;
};

}  // namespace sluice::kafka
