// Runs the TransactionCoordinator on the thread of the machine while this node leads the state
// group, and passes the requests to it. On each node, it tells the partitions of their
// transactions.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "engine/listener/listener_host.h"
#include "tools/listeners/kafka/control/local_partitions.h"
#include "tools/listeners/kafka/control/local_store.h"
#include "tools/listeners/kafka/dispatcher.h"
#include "tools/listeners/kafka/durability.h"
#include "tools/listeners/kafka/protocol/groups_generated.h"
#include "tools/listeners/kafka/protocol/transactions_generated.h"
#include "tools/listeners/kafka/transactions/admission.h"
#include "tools/listeners/kafka/transactions/coordinator.h"
#include "tools/listeners/kafka/transactions/joiner.h"
#include "tools/listeners/kafka/transactions/limits.h"

namespace sluice::kafka {

class TransactionService final : private TransactionCoordinator::Host {
 public:
  struct Obstacle {
    ErrorCode error = ErrorCode::kNone;
    std::string_view why{};
  };

  /// The references outlive the service. `warn` writes a line to the node's log.
  TransactionService(NodeId node, LocalStore& store, const ListenerHost& host,
                     LocalPartitions& partitions, Durability durability,
                     std::function<void(std::string)> warn)
      : node_(node),
        store_(store),
        host_(host),
        partitions_(partitions),
        durability_(durability),
        warn_(std::move(warn)),
        timer_([this](const std::stop_token& stop) { run_timer(stop); }) {}

  void add_routes(Dispatcher& dispatcher);
  /// Precondition: the request has a transactional id.
  void init(const InitProducerIdRequest& request, const Call& call);
  /// As Controller::join_transaction().
  void join(std::string id, ProducerName producer, std::vector<JoiningPartition> partitions);
  /// As Controller::fullest_limit().
  [[nodiscard]] LimitFill fullest_limit() const;
  /// Returns true if the fsync policy, or the option of a topic, allows some transactions.
  [[nodiscard]] bool has_durable_topics() const {
    return always_topics_ == AlwaysTopics::kSome || durability_.policy().is_always;
  }
  /// Returns why this node serves no transactions.
  [[nodiscard]] Obstacle obstacle() const;
  /// The same, or why this user cannot use an id. It notes a refusal.
  [[nodiscard]] Obstacle obstacle(const Caller& caller, std::string_view id) const;
  /// Call it before LocalStore::stop(), and destroy the service after that.
  void stop_timer() { timer_ = {}; }

  // On the thread of the machine.
  /// Ends the coordinator, and begins a new one unless `term` is 0.
  void lead(const State& state, Term term);
  void on_state(const State& state, bool replaced);
  void on_view(const State& state);
  /// Calls back when the offsets can be stored. From version 5 on, the request itself opens its
  /// transaction. A request that may be a delayed one gets no call, so its connection is closed.
  void open_for(const TxnOffsetCommitRequest& request, const Call& call,
                std::function<void(ErrorCode)> done);

 private:
  using Sender = TransactionCoordinator::Sender;

  // transaction_requests.cc
  /// Calls `serve` on the thread of the machine if this node coordinates, and otherwise `refuse`.
  void visit(bool linearizable, std::function<void(ErrorCode)> refuse,
             std::function<void(const State&)> serve);
  /// The same for a request of a producer, which needs the right on its id.
  void visit_as(const Call& call, std::string_view id, const std::function<void(Verdict)>& answer,
                std::function<void(const State&, Sender)> serve);
  void add_partitions(const AddPartitionsToTxnRequest& request, const Call& call,
                      const State& state, Sender sender);
  [[nodiscard]] FsyncFacts fsync_facts(const State& state, std::string_view id) const;
  /// Returns kNone if the fsync policy lets the topic join a transaction.
  [[nodiscard]] ErrorCode fsync_problem(const Topic& topic, const FsyncFacts& facts);
  /// Returns true if a transaction without partitions could not be ended under the next policy.
  [[nodiscard]] bool must_wait_to_open(const State& state, std::string_view id) const;
  void add_offsets(const AddOffsetsToTxnRequest& request, const Call& call);
  void end(const EndTxnRequest& request, const Call& call);
  void list(const ListTransactionsRequest& request, const Call& call);
  void describe(const DescribeTransactionsRequest& request, const Call& call);

  // transaction_joins.cc
  void join_on(const State& state, const std::string& id, ProducerName producer,
               std::vector<JoiningPartition> partitions);

  void check_limits(const State& state);
  void run_timer(const std::stop_token& stop);
  void sweep(const State& state);

  void propose(const command::Transact& command, std::function<void(Verdict)> done) override;
  [[nodiscard]] std::int64_t steady_ns() const override;
  [[nodiscard]] std::int64_t wall_ms() const override;

  const NodeId node_;
  LocalStore& store_;
  const ListenerHost& host_;
  LocalPartitions& partitions_;
  const Durability durability_;
  const std::function<void(std::string)> warn_;

  /// Topics with Topic::has_demands. kPerhaps: one is getting them, or the state is not loaded.
  enum class AlwaysTopics : std::uint8_t { kNone, kPerhaps, kSome };
  std::atomic<AlwaysTopics> always_topics_ = AlwaysTopics::kPerhaps;

  // Of the machine's thread.
  std::optional<TransactionCoordinator> coordinator_;
  const State* coordinated_ = nullptr;  // the state of coordinator_
  TransactionJoiner joiner_{*this};
  std::int64_t warn_at_ns_ = 0;

  mutable std::mutex mutex_;
  LimitFill fullest_limit_;
  std::condition_variable_any changed_;
  bool is_used_ = false;  // the timer sleeps otherwise; only the machine's thread writes it
  std::jthread timer_;
};

}  // namespace sluice::kafka
