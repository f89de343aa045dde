#include "tools/listeners/kafka/transactions/joiner.h"

#include <utility>

namespace sluice::kafka {

void TransactionJoiner::join(const Transactions& state, command::JoinTransaction command,
                             std::function<void(ErrorCode)> done) {
  attempt(state, {std::move(command), std::move(done), now_ms() + TransactionCoordinator::kHoldMs});
}

void TransactionJoiner::on_state(const Transactions& state) {
  for (Request& request : std::exchange(held_, {})) attempt(state, std::move(request));
}

/// This node may not have applied the end of the previous transaction. Then the verdict tells.
void TransactionJoiner::attempt(const Transactions& state, Request request) {
  if (now_ms() > request.hold_until_ms) return request.done(ErrorCode::kConcurrentTransactions);
  if (const Transaction* const last = state.find_running(request.command.id);
      last != nullptr && last->decision != Decision::kNone)
    return held_.push_back(std::move(request));
  const command::Transact command{request.command};
  host_.propose(command, [this, &state, again = std::move(request)](Verdict verdict) mutable {
    if (verdict.error != ErrorCode::kConcurrentTransactions) return again.done(verdict.error);
    attempt(state, std::move(again));
  });
}

}  // namespace sluice::kafka
