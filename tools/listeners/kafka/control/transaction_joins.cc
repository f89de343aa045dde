// TransactionService: the partitions and groups that a request adds implicitly (KIP-890).
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/control/transaction_service.h"

namespace sluice::kafka {

void TransactionService::join(std::string id, ProducerName producer,
                              std::vector<JoiningPartition> partitions) {
  store_.visit(/*linearizable=*/false, [this, name = std::move(id), producer,
                                        all = std::move(partitions)](const State* state) mutable {
    if (state != nullptr) return join_on(*state, name, producer, std::move(all));
    for (const JoiningPartition& one : all) one.done(ErrorCode::kCoordinatorNotAvailable);
  });
}

void TransactionService::join_on(const State& state, const std::string& id, ProducerName producer,
                                 std::vector<JoiningPartition> partitions) {
  const FsyncFacts facts = fsync_facts(state, id);
  std::erase_if(partitions, [&](const JoiningPartition& one) {
    const Topic* const topic = state.place_of(one.end.log).topic;
    ErrorCode error = ErrorCode::kUnknownTopicOrPartition;
    if (topic != nullptr)
      error = topic->format == TopicFormat::kNew ? fsync_problem(*topic, facts)
                                                 : ErrorCode::kUnsupportedForMessageFormat;
    if (error != ErrorCode::kNone) one.done(error);
    return error != ErrorCode::kNone;
  });
  if (partitions.empty()) return;
  command::JoinTransaction command{id, producer, {}, /*needs_always_topics=*/!facts.stays_always};
  for (const JoiningPartition& one : partitions) command.ends.push_back(one.end);

  const auto on_verdict = [this, &state, id, by_policy = facts.stays_always,
                           admitted_ns = steady_ns(),
                           all = std::move(partitions)](ErrorCode error) {
    // Somebody may have found no transaction meanwhile, and ends the guarantee (admission.h). A
    // refusal would not help, because the producer's retry finds its partition added.
    const bool is_late = std::chrono::nanoseconds(steady_ns() - admitted_ns) > kAdmissionLasts;
    if (error == ErrorCode::kNone && is_late && by_policy && !durability_.policy().stays_always) {
      if (const Transaction* const open = state.transactions().find_running(id))
        propose({command::TimeOut{id, open->number}}, [](Verdict) {});
    }
    for (const JoiningPartition& one : all) one.done(error);
  };
  joiner_.join(state.transactions(), std::move(command), on_verdict);
}

void TransactionService::open_for(const TxnOffsetCommitRequest& request, const Call& call,
                                  std::function<void(ErrorCode)> done) {
  const std::string& id = request.transactional_id;
  const ProducerName producer{request.producer_id, request.producer_epoch};
  if (!coordinator_ || !coordinator_->admits_offsets(id, producer, call.connected_ns())) return;
  const State& state = *coordinated_;
  const Transactions& all = state.transactions();
  const Transaction* const running = all.find_running(id);
  const bool is_open = running != nullptr && running->decision == Decision::kNone &&
                       all.check_owner(id, producer) == ErrorCode::kNone;
  if (call.version() < 5 || is_open) return done(ErrorCode::kNone);
  if (must_wait_to_open(state, id)) return done(ErrorCode::kConcurrentTransactions);
  // After a time-out, Java's producer can abort with either code. Streams survives only this one.
  joiner_.join(all, {id, producer}, [to = std::move(done)](ErrorCode error) {
    to(error == ErrorCode::kTransactionAbortable ? ErrorCode::kIllegalGeneration : error);
  });
}

}  // namespace sluice::kafka
