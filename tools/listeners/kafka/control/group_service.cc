#include "tools/listeners/kafka/control/group_service.h"

#include <chrono>
#include <type_traits>
#include <utility>

#include "tools/listeners/kafka/control/consumer_rights.h"
#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/control/transaction_service.h"
#include "wire/access.h"

namespace sluice::kafka {
namespace {

template <class Request>
constexpr bool kOnlyLooks =
    std::is_same_v<Request, DescribeGroupsRequest> || std::is_same_v<Request, ListGroupsRequest> ||
    std::is_same_v<Request, ConsumerGroupDescribeRequest>;

/// A deposed coordinator must neither answer with old offsets, nor decide who joins. A consumer
/// reports its partitions to each new coordinator, and must not get an old assignment back.
template <class Request>
bool needs_newest_state(const Request& request) {
  if constexpr (std::is_same_v<Request, ConsumerGroupHeartbeatRequest>)
    return request.topics.has_value();
  return std::is_same_v<Request, JoinGroupRequest> || std::is_same_v<Request, OffsetFetchRequest> ||
         kOnlyLooks<Request>;
}

/// Returns true if a request must not count once its connection has ended. The late join of a
/// static member's last process would fence the next one. A late heartbeat would release the
/// partitions that its member has got since.
template <class Request>
bool ends_with_connection(const Request& request) {
  if constexpr (std::is_same_v<Request, ConsumerGroupHeartbeatRequest>)
    return request.member_epoch >= 0;
  return std::is_same_v<Request, JoinGroupRequest>;
}

template <class Request>
constexpr GroupUse use_of() {
  if (std::is_same_v<Request, ListGroupsRequest>) return GroupUse::kLists;
  if (std::is_same_v<Request, OffsetFetchRequest>) return GroupUse::kFetchesOffsets;
  if (std::is_same_v<Request, ConsumerGroupHeartbeatRequest>) return GroupUse::kSubscribes;
  if (std::is_same_v<Request, DeleteGroupsRequest> || std::is_same_v<Request, OffsetDeleteRequest>)
    return GroupUse::kDeletes;
  return kOnlyLooks<Request> ? GroupUse::kDescribes : GroupUse::kChanges;
}

/// Returns true if a request is for one group, on which its sender has no right. The coordinator
/// checks the requests for several groups.
template <class Request>
bool is_forbidden(const Request& request, const GroupRights& rights) {
  if constexpr (std::is_same_v<Request, OffsetFetchRequest>) {
    if (!request.groups.empty()) return false;
  }
  if constexpr (requires { request.group_id; })
    return rights.on_group(request.group_id) == GroupRights::OnGroup::kNone;
  return false;
}

template <class Response>
Answer<Response> answer_to(const Call& call) {
  return [call](const Response& response) { call.answer(response); };
}

void answer_description(const auto& request, auto response, const Call& call) {
  for (auto& group : response.groups) {
    if (request.include_authorized_operations && group.error_code == ErrorCode::kNone)
      group.authorized_operations = group_operations(call.caller(), group.group_id);
  }
  call.answer(response);
}

ErrorCode first_error(const OffsetDeleteResponse& response) { return response.error_code; }

ErrorCode first_error(const DeleteGroupsResponse& response) {
  for (const auto& result : response.results) {
    if (result.error_code != ErrorCode::kNone) return result.error_code;
  }
  return ErrorCode::kNone;
}

/// Returns the answer for a change that the audit log notes. If that refuses, it answers the call
/// and returns nothing.
template <class Request>
Answer<typename Request::Response> audited_answer(const Request& request, const Call& call,
                                                  std::string_view name, std::string detail) {
  if (!call.caller().begin_change({name, detail})) {
    call.answer(refusal(request, ErrorCode::kCoordinatorLoadInProgress));
    return nullptr;
  }
  return [call, name, detail](const typename Request::Response& response) {
    call.caller().end_change({name, detail}, audit_outcome(first_error(response)));
    call.answer(response);
  };
}

}  // namespace

GroupService::GroupService(NodeId node, LocalStore& store, std::int32_t consumer_session_ms,
                           std::function<void(std::string)> warn)
    : node_(node),
      store_(store),
      consumer_session_ms_(consumer_session_ms),
      warn_(std::move(warn)),
      timer_([this](const std::stop_token& stop) { run_timer(stop); }) {}

// --- requests ------------------------------------------------------------------------------------

void GroupService::visit(bool linearizable, Handler handler) {
  store_.visit(linearizable, [this, to = std::move(handler)](const State* state) mutable {
    if (state != nullptr && coordinator_) return run([&] { to(&*coordinator_, ErrorCode::kNone); });
    const NodeId leader = store_.status().leader;
    const bool is_elsewhere = leader != kNoNode && leader != node_;
    to(nullptr, is_elsewhere ? ErrorCode::kNotCoordinator : ErrorCode::kCoordinatorNotAvailable);
  });
}

/// The answers have no text, so the node's log names the remedy.
void GroupService::explain_refusal(const Caller& caller, std::string_view group) {
  constexpr std::int64_t kPauseMs = 10'000;
  if (!caller.may_on_some_group(Grant::kRead) || now_ms() < warn_at_ms_) return;
  warn_at_ms_ = now_ms() + kPauseMs;
  const std::string user(caller.user());
  warn_(user + " has no right on the consumer group " + printable(group.substr(0, 100)) +
        ", and rights of --on give none: run 'sluice user grant " + user +
        " --rights read --on-consumer-groups NAME'");
}

template <class Request, class Function>
void GroupService::route(Dispatcher& dispatcher, Function function) {
  dispatcher.on<Request>([this, function](Request request, const Call& call) {
    const Caller& caller = call.caller();
    if (!may_ask_coordinator(caller, use_of<Request>())) {
      caller.note_refusal({"kafka_consume", Request::kApi.name});
      return call.answer(refusal(request, ErrorCode::kGroupAuthorizationFailed));
    }
    GroupRights rights = consumer_rights(call.shared_caller(), use_of<Request>());
    if (caller.user() != "anonymous") rights.user = caller.user();
    if (is_forbidden(request, rights)) {
      if constexpr (requires { request.group_id; }) explain_refusal(caller, request.group_id);
      return call.answer(refusal(request, ErrorCode::kGroupAuthorizationFailed));
    }
    const bool linearizable = needs_newest_state(request);
    visit(linearizable, [function, request = std::move(request), call, rights = std::move(rights)](
                            Coordinator* coordinator, ErrorCode error) mutable {
      if (ends_with_connection(request) && call.abandoned()) return;
      if (coordinator != nullptr) return function(*coordinator, request, call, rights);
      // Clients ask each broker for its groups.
      if (std::is_same_v<Request, ListGroupsRequest> && error == ErrorCode::kNotCoordinator)
        error = ErrorCode::kNone;
      // Older Java consumers throw if this request gets kCoordinatorNotAvailable.
      if (std::is_same_v<Request, OffsetFetchRequest>) error = ErrorCode::kNotCoordinator;
      call.answer(refusal(request, error));
    });
  });
}

void GroupService::add_routes(Dispatcher& dispatcher) {
  using MayRead = const Coordinator::MayRead&;
  route<JoinGroupRequest>(
      dispatcher, [](Coordinator& to, auto& request, const Call& call, MayRead may) {
        to.join(std::move(request), {call.client_id(), call.host(), call.version() >= 4}, may,
                answer_to<JoinGroupResponse>(call));
      });
  route<SyncGroupRequest>(dispatcher,
                          [](Coordinator& to, auto& request, const Call& call, MayRead may) {
                            to.sync(std::move(request), answer_to<SyncGroupResponse>(call), may);
                          });
  route<HeartbeatRequest>(dispatcher, [](Coordinator& to, auto& request, const Call& call,
                                         MayRead may) { call.answer(to.heartbeat(request, may)); });
  route<LeaveGroupRequest>(dispatcher,
                           [](Coordinator& to, auto& request, const Call& call, MayRead may) {
                             to.leave(request, may, answer_to<LeaveGroupResponse>(call));
                           });
  route<OffsetCommitRequest>(dispatcher,
                             [](Coordinator& to, auto& request, const Call& call, MayRead may) {
                               to.commit(request, may, answer_to<OffsetCommitResponse>(call));
                             });
  route<OffsetFetchRequest>(dispatcher,
                            [](Coordinator& to, auto& request, const Call& call, MayRead may) {
                              call.answer(to.fetch(request, may, call.connected_ns()));
                            });
  route<DescribeGroupsRequest>(dispatcher,
                               [](Coordinator& to, auto& request, const Call& call, MayRead may) {
                                 answer_description(request, to.describe(request, may), call);
                               });
  route<ListGroupsRequest>(dispatcher, [](Coordinator& to, auto& request, const Call& call,
                                          MayRead may) { call.answer(to.list(request, may)); });
  route<OffsetDeleteRequest>(
      dispatcher, [](Coordinator& to, auto& request, const Call& call, MayRead may) {
        if (auto answer = audited_answer(request, call, "kafka_delete_offsets", request.group_id))
          to.delete_offsets(request, may, std::move(answer));
      });
  route<DeleteGroupsRequest>(
      dispatcher, [](Coordinator& to, auto& request, const Call& call, MayRead may) {
        std::string names;
        for (const std::string& name : request.groups_names) {
          if (names.size() < 1000) names.append(names.empty() ? "" : ", ").append(name);
        }
        if (auto answer = audited_answer(request, call, "kafka_delete_groups", names))
          to.delete_groups(request, may, std::move(answer));
      });
  route<ConsumerGroupHeartbeatRequest>(
      dispatcher, [](Coordinator& to, auto& request, const Call& call, MayRead may) {
        // A regular expression can match forbidden topics at each heartbeat. That is no refusal.
        const auto may_read = [caller = call.shared_caller()](const Topic& topic) {
          return may_on_topic(*caller, Grant::kRead, Acl::kDescribe, topic);
        };
        to.heartbeat({std::move(request), call.client_id(), call.host(), may_read,
                      answer_to<ConsumerGroupHeartbeatResponse>(call), call.connected_ns()},
                     /*asks_for_id=*/call.version() == 0, may);
      });
  route<ConsumerGroupDescribeRequest>(
      dispatcher, [](Coordinator& to, auto& request, const Call& call, MayRead may) {
        answer_description(request, to.describe(request, may), call);
      });
}

void GroupService::add_routes(Dispatcher& dispatcher, TransactionService& transactions) {
  route<TxnOffsetCommitRequest>(dispatcher, [this, &transactions](Coordinator&, auto& request,
                                                                  const Call& call,
                                                                  const GroupRights& may) {
    const ErrorCode error = transactions.obstacle(call.caller(), request.transactional_id).error;
    if (error != ErrorCode::kNone) return call.answer(refusal(request, error));
    transactions.open_for(request, call, [this, request, call, may](ErrorCode refused) {
      if (refused != ErrorCode::kNone) return call.answer(refusal(request, refused));
      run([this, request, call, may] {
        if (!coordinator_) return call.answer(refusal(request, ErrorCode::kNotCoordinator));
        coordinator_->commit_in_transaction(request, may, answer_to<TxnOffsetCommitResponse>(call));
      });
    });
  });
}

// --- the machine's thread ------------------------------------------------------------------------

void GroupService::lead(const State& state, Term term) {
  run([&] {
    coordinator_.reset();
    if (term != Term{})
      coordinator_.emplace(term, state, static_cast<Coordinator::Host&>(*this),
                           consumer_session_ms_);
  });
}

void GroupService::run(std::move_only_function<void()> work) {
  work_.push_back(std::move(work));
  if (std::exchange(runs_, true)) return;
  for (; !work_.empty(); work_.pop_front()) work_.front()();
  runs_ = false;
  update_warning();
  if (coordinator_) wake_at(coordinator_->deadline_ms());
}

std::string GroupService::warning() const {
  const std::lock_guard lock(mutex_);
  return warning_;
}

void GroupService::update_warning() {
  std::string text = coordinator_ ? printable(coordinator_->warning()) : "";
  const std::lock_guard lock(mutex_);
  warning_ = std::move(text);
}

void GroupService::propose(const Command& command, std::function<void(ErrorCode)> done) {
  store_.propose(command, [this, to = std::move(done)](Result<Verdict> verdict) mutable {
    const ErrorCode error = verdict ? verdict->error
                            : verdict.error() == Errc::kTooLarge
                                ? ErrorCode::kMessageTooLarge
                                : ErrorCode::kCoordinatorNotAvailable;
    run([call = std::move(to), error] { call(error); });
  });
}

std::uint64_t GroupService::random() { return std::uint64_t{random_()} << 32 | random_(); }

// --- the timer -----------------------------------------------------------------------------------

std::int64_t GroupService::now_ms() const {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

void GroupService::wake_at(std::int64_t time_ms) {
  const std::lock_guard lock(mutex_);
  if (time_ms >= wake_ms_) return;
  wake_ms_ = time_ms;
  changed_.notify_one();
}

void GroupService::run_timer(const std::stop_token& stop) {
  // A tick visits all members. With many of them, some deadline is always near.
  constexpr std::int64_t kPauseMs = 20;
  std::int64_t not_before_ms = 0;
  for (std::unique_lock lock(mutex_); !stop.stop_requested();) {
    const std::int64_t asked_ms = wake_ms_;
    const std::int64_t wait_ms = std::max(asked_ms, not_before_ms) - now_ms();
    if (wait_ms > 0) {
      (void)changed_.wait_for(lock, stop,
                              std::chrono::milliseconds(std::min<std::int64_t>(wait_ms, 3'600'000)),
                              [&] { return wake_ms_ != asked_ms; });
      continue;
    }
    wake_ms_ = kNeverMs;
    not_before_ms = now_ms() + kPauseMs;
    lock.unlock();
    store_.visit(/*linearizable=*/false, [this](const State* state) {
      if (state == nullptr) return wake_at(now_ms() + 1000);
      if (coordinator_) run([this] { coordinator_->tick(); });
    });
    lock.lock();
  }
}

}  // namespace sluice::kafka
