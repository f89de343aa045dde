// Opens a transaction and adds partitions for a request that does so implicitly (KIP-890). Each
// node has one, because the leader of a partition asks the state itself. It holds a request until
// the previous transaction is complete. It does no IO, reads no clock, and has no thread.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "tools/listeners/kafka/state/transactions.h"
#include "tools/listeners/kafka/transactions/coordinator.h"

namespace sluice::kafka {

class TransactionJoiner {
 public:
  /// `host` outlives the joiner, and the joiner outlives the commands that it proposes.
  explicit TransactionJoiner(TransactionCoordinator::Host& host) : host_(host) {}

  /// `state` is this node's replica, which stays at its place. With kNone, it has the addition when
  /// `done` runs.
  void join(const Transactions& state, command::JoinTransaction command,
            std::function<void(ErrorCode)> done);
  /// Call it after each change of the state, and a few times a second.
  void on_state(const Transactions& state);

 private:
  struct Request {
    command::JoinTransaction command;
    std::function<void(ErrorCode)> done;
    std::int64_t hold_until_ms = 0;
  };

  [[nodiscard]] std::int64_t now_ms() const { return host_.steady_ns() / 1'000'000; }
  void attempt(const Transactions& state, Request request);

  TransactionCoordinator::Host& host_;
  std::vector<Request> held_;
};

}  // namespace sluice::kafka
