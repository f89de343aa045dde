// The coordinator of all transactional ids, for one term of the state group. The state decides. The
// coordinator holds requests until the previous transaction is complete, drops delayed ones, and
// watches the time. It does no IO, reads no clock, and has no thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tools/listeners/kafka/state/transactions.h"

namespace sluice::kafka {

class TransactionCoordinator {
 public:
  static constexpr std::int32_t kTimeoutMsMax = 3'600'000;
  /// A request waits so long for the previous transaction. After kConcurrentTransactions, clients
  /// pause for much longer than the markers take.
  static constexpr std::int64_t kHoldMs = 1000;
  /// No request is delayed for so long. So the connections of an idle id can be forgotten.
  static constexpr std::int64_t kDelayMsMax = 3'600'000;

  class Host {
   public:
    virtual ~Host() = default;
    /// Commands are applied in the order of the calls, each at most once. With
    /// kCoordinatorNotAvailable the outcome is not known. Only a failure can come inside the call.
    virtual void propose(const command::Transact& command, std::function<void(Verdict)> done) = 0;
    [[nodiscard]] virtual std::int64_t steady_ns() const = 0;
    [[nodiscard]] virtual std::int64_t wall_ms() const = 0;
  };

  struct Sender {
    std::int64_t connected_ns = 0;  // as Host::steady_ns()
    std::function<bool()> has_left;
    /// It is destroyed without a call if the request may be a delayed one. Then close the
    /// connection: a client that still waits repeats the request on a new one.
    std::function<void(Verdict)> answer;
  };

  /// `state` has all entries of earlier terms. It and `host` outlive the coordinator.
  TransactionCoordinator(Term term, const Transactions& state, Host& host)
      : term_(term), state_(state), host_(host), began_ns_(host.steady_ns()) {}
  /// Answers the held requests with kNotCoordinator.
  ~TransactionCoordinator();
  TransactionCoordinator(const TransactionCoordinator&) = delete;
  TransactionCoordinator& operator=(const TransactionCoordinator&) = delete;

  void init(const std::string& id, ProducerName producer, std::int32_t timeout_ms, Sender sender,
            std::string user = {});
  void add(const std::string& id, ProducerName producer, std::vector<LogOffset> ends,
           Sender sender);
  void end(const std::string& id, ProducerName producer, bool commits, Sender sender);
  /// The same under KIP-890.
  void end_with_epoch(const std::string& id, ProducerName producer, bool commits, Sender sender);
  /// Returns false if a TxnOffsetCommit may be a delayed one.
  [[nodiscard]] bool admits_offsets(const std::string& id, ProducerName producer,
                                    std::int64_t connected_ns);

  /// Call it after each change of the state.
  void on_state();
  /// Call it a few times a second.
  void tick();

 private:
  struct Request {
    std::string id;
    ProducerName producer{};
    command::Transact command;
    Sender sender;
    std::int64_t hold_until_ms = 0;
  };
  /// The newest connections of an id's producer. It can send its offsets on a second one.
  struct Connections {
    ProducerName producer{};
    std::int64_t main_ns = 0, offsets_ns = 0;  // 0: there was none in this term
  };

  [[nodiscard]] std::int64_t now_ms() const { return host_.steady_ns() / 1'000'000; }
  [[nodiscard]] bool is_newest(const std::string& id, ProducerName producer,
                               std::int64_t Connections::* kind, std::int64_t connected_ns,
                               std::int64_t first_ns_min);
  [[nodiscard]] bool is_open_on(const std::string& id, ProducerName producer,
                                std::int64_t connected_ns) const;
  void attempt(Request request);
  void time_out();
  void expire_ids();

  const Term term_;
  const Transactions& state_;
  Host& host_;
  const std::int64_t began_ns_;
  std::vector<Request> held_;
  std::map<std::string, Connections> connections_;
  std::map<std::int64_t, std::int64_t> deadlines_ms_;  // by the number of an open transaction
  std::int64_t expire_at_ms_ = 0;
  /// The outcome of a command can come after the coordinator's end.
  const std::shared_ptr<TransactionCoordinator*> self_ =
      std::make_shared<TransactionCoordinator*>(this);
};

}  // namespace sluice::kafka
