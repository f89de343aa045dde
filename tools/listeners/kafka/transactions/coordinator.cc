#include "tools/listeners/kafka/transactions/coordinator.h"

#include <algorithm>
#include <utility>

namespace sluice::kafka {

TransactionCoordinator::~TransactionCoordinator() {
  *self_ = nullptr;
  for (const Request& request : held_) request.sender.answer({ErrorCode::kNotCoordinator});
}

void TransactionCoordinator::init(const std::string& id, ProducerName producer,
                                  std::int32_t timeout_ms, Sender sender, std::string user) {
  if (id.empty() || id.size() > kTransactionalIdBytesMax ||
      (producer.id == -1) != (producer.epoch == -1))
    return sender.answer({ErrorCode::kInvalidRequest});
  if (timeout_ms <= 0 || timeout_ms > kTimeoutMsMax)
    return sender.answer({ErrorCode::kInvalidTransactionTimeout});
  attempt({id,
           producer,
           {command::InitTransactions{term_, id, producer, timeout_ms, std::move(user)}},
           std::move(sender),
           now_ms() + kHoldMs});
}

void TransactionCoordinator::add(const std::string& id, ProducerName producer,
                                 std::vector<LogOffset> ends, Sender sender) {
  if (ends.empty() && is_open_on(id, producer, sender.connected_ns)) return sender.answer({});
  attempt({id,
           producer,
           {command::AddPartitions{term_, id, producer, std::move(ends)}},
           std::move(sender),
           now_ms() + kHoldMs});
}

/// A producer that comes back from another coordinator has a new connection. Then this state may be
/// old, and only a command can tell.
bool TransactionCoordinator::is_open_on(const std::string& id, ProducerName producer,
                                        std::int64_t connected_ns) const {
  const Transaction* const open = state_.find_running(id);
  const auto known = connections_.find(id);
  return open != nullptr && open->decision == Decision::kNone && known != connections_.end() &&
         known->second.main_ns == connected_ns &&
         state_.check_owner(id, producer) == ErrorCode::kNone;
}

void TransactionCoordinator::end(const std::string& id, ProducerName producer, bool commits,
                                 Sender sender) {
  if (!is_newest(id, producer, &Connections::main_ns, sender.connected_ns, began_ns_)) return;
  host_.propose({command::EndTransaction{term_, id, producer, commits}}, std::move(sender.answer));
}

/// The epoch names the transaction, so the connection does not matter.
void TransactionCoordinator::end_with_epoch(const std::string& id, ProducerName producer,
                                            bool commits, Sender sender) {
  host_.propose({command::EndTransaction{term_, id, producer, commits, /*ends_epoch=*/true}},
                std::move(sender.answer));
}

bool TransactionCoordinator::admits_offsets(const std::string& id, ProducerName producer,
                                            std::int64_t connected_ns) {
  // kafkajs has one connection for both, and does not repeat this request.
  const auto known = connections_.find(id);
  const bool is_main = known != connections_.end() && known->second.main_ns == connected_ns;
  return is_newest(id, producer, &Connections::offsets_ns, connected_ns, is_main ? 0 : began_ns_);
}

/// A request does not name its transaction, so a delayed one would count for the next. But its
/// client has repeated it on a newer connection. If the old connection is from before this term,
/// the newer one may have gone to another coordinator.
bool TransactionCoordinator::is_newest(const std::string& id, ProducerName producer,
                                       std::int64_t Connections::* kind, std::int64_t connected_ns,
                                       std::int64_t first_ns_min) {
  if (state_.check_owner(id, producer) != ErrorCode::kNone) return true;  // the state answers
  Connections& known = connections_[id];
  if (known.producer != producer) known = {producer};
  if (connected_ns != known.*kind && connected_ns < std::max(known.*kind, first_ns_min))
    return false;
  known.*kind = connected_ns;
  return true;
}

void TransactionCoordinator::attempt(Request request) {
  const Sender& sender = request.sender;
  // An addition in vain does no harm, so its connection may be from before this term.
  if (sender.has_left() ||
      !is_newest(request.id, request.producer, &Connections::main_ns, sender.connected_ns, 0))
    return;
  if (now_ms() > request.hold_until_ms) return sender.answer({ErrorCode::kConcurrentTransactions});
  if (const Transaction* const last = state_.find_running(request.id);
      last != nullptr && last->decision != Decision::kNone)
    return held_.push_back(std::move(request));
  const command::Transact command = request.command;
  host_.propose(command, [self = self_, again = std::move(request)](Verdict verdict) mutable {
    if (verdict.error != ErrorCode::kConcurrentTransactions || *self == nullptr)
      return again.sender.answer(verdict);
    (*self)->attempt(std::move(again));
  });
}

void TransactionCoordinator::on_state() {
  for (Request& request : std::exchange(held_, {})) attempt(std::move(request));
}

void TransactionCoordinator::tick() {
  on_state();
  time_out();
  if (now_ms() >= expire_at_ms_) expire_ids();
}

/// The wall clock only says how much time has passed under earlier coordinators. If it is set back,
/// a transaction still ends within its time-out from now.
void TransactionCoordinator::time_out() {
  constexpr std::int64_t kAgainMs = 1000;
  auto before = std::exchange(deadlines_ms_, {});
  for (const auto& [id, transaction] : state_.running()) {
    if (transaction.decision != Decision::kNone) continue;
    const std::int64_t age_ms = std::max<std::int64_t>(host_.wall_ms() - transaction.started_ms, 0);
    const std::int64_t left_ms = state_.find_id(id)->timeout_ms - age_ms;
    deadlines_ms_.insert(before.extract(transaction.number));
    auto& deadline_ms =
        deadlines_ms_.try_emplace(transaction.number, now_ms() + left_ms).first->second;
    if (now_ms() < deadline_ms) continue;
    deadline_ms = now_ms() + kAgainMs;
    host_.propose({command::TimeOut{id, transaction.number}}, [](Verdict) {});
  }
}

void TransactionCoordinator::expire_ids() {
  expire_at_ms_ = now_ms() + 60'000;
  std::erase_if(connections_, [&](const auto& of) {
    const TransactionalId* const owner = state_.find_id(of.first);
    return owner == nullptr || (owner->active_ms < host_.wall_ms() - kDelayMsMax &&
                                state_.find_running(of.first) == nullptr);
  });
  const std::int64_t before_ms = host_.wall_ms() - Transactions::kIdleMs;
  if (state_.ids().has_idle(before_ms))
    host_.propose({command::ExpireIds{before_ms}}, [](Verdict) {});
}

}  // namespace sluice::kafka
