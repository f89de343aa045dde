// TransactionService: the requests, and their rights.
#include <chrono>
#include <memory>
#include <set>
#include <utility>

#include "tools/listeners/kafka/control/consumer_rights.h"
#include "tools/listeners/kafka/control/transaction_service.h"
#include "tools/listeners/kafka/transactions/descriptions.h"

namespace sluice::kafka {
namespace {

/// The versions before `since` do not know kProducerFenced.
ErrorCode known_error(ErrorCode error, const Call& call, int since) {
  const bool is_unknown = error == ErrorCode::kProducerFenced && call.version() < since;
  return is_unknown ? ErrorCode::kInvalidProducerEpoch : error;
}

/// Streams goes on after a refused end only with this code (transactions/README.md).
ErrorCode error_of_end(ErrorCode error) {
  const bool is_over =
      error == ErrorCode::kTransactionAbortable || error == ErrorCode::kInvalidTxnState;
  return is_over ? ErrorCode::kProducerFenced : error;
}

template <class Request>
ProducerName producer_in(const Request& request) {
  return {request.producer_id, request.producer_epoch};
}

template <class Response>
Response answer_with_producer(Verdict verdict, ErrorCode error) {
  if (error != ErrorCode::kNone) return {.error_code = error};
  return {.producer_id = verdict.producer_id, .producer_epoch = verdict.producer_epoch};
}

AddPartitionsToTxnResponse for_each_partition(const AddPartitionsToTxnRequest& request,
                                              ErrorCode error) {
  AddPartitionsToTxnResponse response;
  for (const auto& [name, partitions] : request.topics) {
    auto& results = response.topics.emplace_back(name).partitions;
    for (const std::int32_t index : partitions) results.push_back({index, error});
  }
  return response;
}

ErrorCode transaction_problem(const Topic* topic, const Caller& caller) {
  if (topic == nullptr) return ErrorCode::kUnknownTopicOrPartition;
  if (!may_on_topic(caller, Grant::kAppend, *topic)) {
    caller.note_refusal({"kafka_produce", topic->name, topic->partitions.front().group});
    return ErrorCode::kTopicAuthorizationFailed;
  }
  // Markers and aborted ranges are defined by the counts of the new format.
  return topic->format == TopicFormat::kNew ? ErrorCode::kNone
                                            : ErrorCode::kUnsupportedForMessageFormat;
}

MaySeeId ids_of(const Caller& caller) {
  return [&caller](std::string_view id) { return may_describe_transactional_id(caller, id); };
}

}  // namespace

/// Clients repeat their first request after nearly all other codes, and never show the reason.
TransactionService::Obstacle TransactionService::obstacle() const {
  if (has_durable_topics()) return {};
  return {always_topics_ != AlwaysTopics::kNone ? ErrorCode::kCoordinatorNotAvailable
                                                : ErrorCode::kTransactionalIdAuthorizationFailed,
          kTransactionsNeedAlways};
}

TransactionService::Obstacle TransactionService::obstacle(const Caller& caller,
                                                          std::string_view id) const {
  if (may_use_transactional_id(caller, id)) return obstacle();
  return {ErrorCode::kTransactionalIdAuthorizationFailed, kNoRightOnId};
}

void TransactionService::visit(bool linearizable, std::function<void(ErrorCode)> refuse,
                               std::function<void(const State&)> serve) {
  store_.visit(
      linearizable, [this, no = std::move(refuse), yes = std::move(serve)](const State* state) {
        if (state != nullptr && coordinator_) return yes(*state);
        const NodeId leader = store_.status().leader;
        const bool is_elsewhere = leader != kNoNode && leader != node_;
        no(is_elsewhere ? ErrorCode::kNotCoordinator : ErrorCode::kCoordinatorNotAvailable);
      });
}

void TransactionService::visit_as(const Call& call, std::string_view id,
                                  const std::function<void(Verdict)>& answer,
                                  std::function<void(const State&, Sender)> serve) {
  if (const ErrorCode error = obstacle(call.caller(), id).error; error != ErrorCode::kNone)
    return answer({error});
  visit(/*linearizable=*/false, [answer](ErrorCode error) { answer({error}); },
        [call, answer, to = std::move(serve)](const State& state) {
          to(state, {call.connected_ns(), [call] { return call.abandoned(); }, answer});
        });
}

void TransactionService::add_routes(Dispatcher& dispatcher) {
  dispatcher.on<AddPartitionsToTxnRequest>(
      [this](AddPartitionsToTxnRequest sent, const Call& call) {
        const auto request = std::make_shared<AddPartitionsToTxnRequest>(std::move(sent));
        const auto answer = [request, call](Verdict verdict) {
          call.answer(for_each_partition(*request, known_error(verdict.error, call, 2)));
        };
        visit_as(call, request->transactional_id, answer,
                 [this, request, call](const State& state, Sender sender) {
                   add_partitions(*request, call, state, std::move(sender));
                 });
      });
  dispatcher.on<AddOffsetsToTxnRequest>(
      [this](const auto& request, const Call& call) { add_offsets(request, call); });
  dispatcher.on<EndTxnRequest>(
      [this](const auto& request, const Call& call) { end(request, call); });
  dispatcher.on<ListTransactionsRequest>(
      [this](const auto& request, const Call& call) { list(request, call); });
  dispatcher.on<DescribeTransactionsRequest>(
      [this](const auto& request, const Call& call) { describe(request, call); });
}

void TransactionService::init(const InitProducerIdRequest& request, const Call& call) {
  const auto answer = [call](Verdict verdict) {
    call.answer(
        answer_with_producer<InitProducerIdResponse>(verdict, known_error(verdict.error, call, 4)));
  };
  visit_as(call, *request.transactional_id, answer,
           [this, request, call](const State&, Sender sender) {
             coordinator_->init(*request.transactional_id, producer_in(request),
                                request.transaction_timeout_ms, std::move(sender),
                                std::string(call.caller().user()));
           });
}

FsyncFacts TransactionService::fsync_facts(const State& state, std::string_view id) const {
  const ListenerHost::Fsync policy = durability_.policy();
  const LocalPartitions::Demand demand = partitions_.demand(state.view().state_group);
  return {.stays_always = policy.stays_always,
          .state_is_durable = durability_.holds(demand.is_committed),
          .may_wait = !policy.stays_always && policy.is_always &&
                      !state.transactions().running().contains(id)};
}

bool TransactionService::must_wait_to_open(const State& state, std::string_view id) const {
  return !durability_.policy().stays_always && !has_always_topic(state.view()) &&
         !state.transactions().running().contains(id);
}

/// The answer has no text, so the node's log names the remedy.
ErrorCode TransactionService::fsync_problem(const Topic& topic, const FsyncFacts& facts) {
  constexpr std::int64_t kPauseNs = 10'000'000'000;
  const ErrorCode error = admission_error(topic, facts);
  if (error == ErrorCode::kPolicyViolation && steady_ns() >= warn_at_ns_) {
    warn_at_ns_ = steady_ns() + kPauseNs;
    warn_("topic " + topic.name +
          " refuses transactions under a weak fsync policy: run 'sluice topic configure " +
          topic.name + " --set flush.messages=1', or 'sluice config set fsync=always'");
  }
  return error;
}

/// It adds all partitions, or none.
void TransactionService::add_partitions(const AddPartitionsToTxnRequest& request, const Call& call,
                                        const State& state, Sender sender) {
  auto refusal = for_each_partition(request, ErrorCode::kOperationNotAttempted);
  bool is_refused = false;
  std::vector<LogOffset> ends;
  std::set<GroupId> seen;
  const std::int64_t admitted_ns = steady_ns();
  const FsyncFacts facts = fsync_facts(state, request.transactional_id);
  for (auto& [name, results] : refusal.topics) {
    const Topic* const topic = state.view().find(name);
    ErrorCode problem = transaction_problem(topic, call.caller());
    if (problem == ErrorCode::kNone) problem = fsync_problem(*topic, facts);
    for (auto& [index, error] : results) {
      const Partition* const partition = problem == ErrorCode::kNone ? topic->find(index) : nullptr;
      if (partition == nullptr) {
        is_refused = true;
        error = problem != ErrorCode::kNone ? problem : ErrorCode::kUnknownTopicOrPartition;
      } else if (seen.insert(partition->group).second) {
        ends.push_back({partition->group, partitions_.look(*partition).end});
      }
    }
  }
  if (is_refused) return call.answer(refusal);
  sender.answer = [this, admitted_ns, answer = std::move(sender.answer)](Verdict verdict) {
    // Somebody may have found no transaction meanwhile, and ends the guarantee (admission.h).
    const bool is_late = std::chrono::nanoseconds(steady_ns() - admitted_ns) > kAdmissionLasts;
    if (verdict.error == ErrorCode::kNone && is_late && !durability_.policy().stays_always)
      verdict.error = ErrorCode::kConcurrentTransactions;
    answer(verdict);
  };
  coordinator_->add(request.transactional_id, producer_in(request), std::move(ends),
                    std::move(sender));
}

/// The offsets are in the same state as the transaction, so this only opens it.
void TransactionService::add_offsets(const AddOffsetsToTxnRequest& request, const Call& call) {
  const auto answer = [call](Verdict verdict) {
    call.answer(AddOffsetsToTxnResponse{.error_code = known_error(verdict.error, call, 2)});
  };
  visit_as(call, request.transactional_id, answer,
           [this, request, call](const State& state, Sender sender) {
             const GroupRights rights = consumer_rights(call.shared_caller(), GroupUse::kChanges);
             if (rights.on_group(request.group_id) == GroupRights::OnGroup::kNone)
               return sender.answer({ErrorCode::kGroupAuthorizationFailed});
             if (must_wait_to_open(state, request.transactional_id))
               return sender.answer({ErrorCode::kConcurrentTransactions});
             coordinator_->add(request.transactional_id, producer_in(request), {},
                               std::move(sender));
           });
}

void TransactionService::end(const EndTxnRequest& request, const Call& call) {
  // An answer before version 5 has no producer, so the client's epoch goes on.
  const auto answer = [call](Verdict verdict) {
    call.answer(answer_with_producer<EndTxnResponse>(
        verdict, known_error(error_of_end(verdict.error), call, 2)));
  };
  visit_as(
      call, request.transactional_id, answer, [this, request, call](const State&, Sender sender) {
        const std::string& id = request.transactional_id;
        if (call.version() < 5)
          return coordinator_->end(id, producer_in(request), request.committed, std::move(sender));
        coordinator_->end_with_epoch(id, producer_in(request), request.committed,
                                     std::move(sender));
      });
}

/// Clients ask each broker for its transactions.
void TransactionService::list(const ListTransactionsRequest& request, const Call& call) {
  const auto refuse = [call](ErrorCode error) {
    const bool has_none = error == ErrorCode::kNotCoordinator;
    call.answer(ListTransactionsResponse{
        .error_code = has_none ? ErrorCode::kNone : ErrorCode::kCoordinatorLoadInProgress});
  };
  visit(/*linearizable=*/true, refuse, [this, request, call](const State& state) {
    call.answer(list_transactions(request, state.transactions(), ids_of(call.caller()), wall_ms()));
  });
}

void TransactionService::describe(const DescribeTransactionsRequest& request, const Call& call) {
  const auto refuse = [request, call](ErrorCode error) {
    DescribeTransactionsResponse response;
    for (const std::string& id : request.transactional_ids)
      response.transactions.push_back({error, id});
    call.answer(response);
  };
  visit(/*linearizable=*/true, refuse, [request, call](const State& state) {
    const Caller& caller = call.caller();
    const auto may_see = [&](std::string_view id) {
      return ids_of(caller)(id) || may_use_transactional_id(caller, id);
    };
    call.answer(describe_transactions(request, state, may_see, [&](const Topic& topic) {
      return may_on_topic(caller, Grant::kAnyRight, topic);
    }));
  });
}

}  // namespace sluice::kafka
