// A controller starts in these steps, on a thread of its own. It repeats a step until it succeeds.
//
// 1. It finds or creates the state group, and starts its replica.
// 2. It adopts the state if that is new or restored. It also checks the offsets if a log may have
//    lost its end.
// 3. It announces its address, which also raises View::format to kStateFormat. From then on view()
//    is set, and the listener serves.
//
// Afterwards the thread does the Chores of the state, while this node leads the state group, and
// keeps the demands of flush.* and the owners of the partitions. It also allows a weaker
// fsync policy when the transactions have ended.
#include "tools/listeners/kafka/control/controller.h"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

#include "tools/listeners/common/node_runs.h"
#include "tools/listeners/kafka/control/admin.h"
#include "tools/listeners/kafka/control/demands.h"
#include "tools/listeners/kafka/control/extents.h"
#include "tools/listeners/kafka/control/group_service.h"
#include "tools/listeners/kafka/control/local_limits.h"
#include "tools/listeners/kafka/control/local_store.h"
#include "tools/listeners/kafka/control/owners.h"
#include "tools/listeners/kafka/control/state_group.h"
#include "tools/listeners/kafka/control/topic_service.h"
#include "tools/listeners/kafka/control/transaction_service.h"
#include "tools/listeners/kafka/control/weakening.h"
#include "tools/listeners/kafka/rights.h"

namespace sluice::kafka {
namespace {

using namespace std::chrono_literals;

class NodeController final : public Controller, private LocalStore::Observer {
 public:
  NodeController(Engine& engine, const Config& config, ControllerOptions options)
      : engine_(engine),
        on_notice_(config.on_notice),
        began_weak_(config.fsync.kind != FsyncPolicy::Kind::kAlways || config.accept_data_loss ||
                    !options.host->fsync().is_always),
        options_(std::move(options)),
        durability_(*options_.host, config.fsync),
        groups_(engine.node(), store_, static_cast<std::int32_t>(options_.session_timeout_ms),
                [this](std::string text) {
                  tell(Notice::Level::kWarning, "kafka_group_refused", std::move(text));
                }),
        transactions_(engine.node(), store_, *options_.host, *options_.partitions, durability_,
                      [this](std::string text) {
                        tell(Notice::Level::kWarning, "kafka_transaction_refused", std::move(text));
                      }),
        topics_(store_, *options_.host,
                {.node = engine.node(),
                 .partitions = static_cast<std::int32_t>(options_.default_partitions),
                 .auto_create = options_.auto_create,
                 .retention = {config.retain_bytes, config.retain_age_ns}}),
        demands_(store_, *options_.partitions),
        thread_([this](const std::stop_token& stop) { run(stop); }) {}

  ~NodeController() override {
    thread_ = {};
    topics_.stop();
    groups_.stop_timer();
    transactions_.stop_timer();
    store_.stop();
  }

  void add_routes(Dispatcher& dispatcher) override {
    groups_.add_routes(dispatcher);
    groups_.add_routes(dispatcher, transactions_);
    transactions_.add_routes(dispatcher);
    topics_.add_routes(dispatcher);
    dispatcher.on<FindCoordinatorRequest>([this](const auto& request, const Call& call) {
      if (is_cut_off()) return;
      if (request.key_type != 1 || transactions_.has_durable_topics())
        return answer_coordinator(request, call);
      // The refusal is final, and another node may just have created a topic with flush.messages=1.
      refresh([this, request, call](bool) { answer_coordinator(request, call); });
    });
    dispatcher.on<InitProducerIdRequest>([this](const auto& request, const Call& call) {
      if (!is_cut_off()) init_producer(request, call);
    });
  }

  std::shared_ptr<const View> view() const override {
    const std::lock_guard lock(mutex_);
    return view_;
  }

  LocalStore& store() override { return store_; }

  std::string group_warning() const override { return groups_.warning(); }

  bool has_transactional_ids() const override { return has_transactional_ids_; }

  void join_transaction(std::string id, ProducerName producer,
                        std::vector<JoiningPartition> partitions) override {
    transactions_.join(std::move(id), producer, std::move(partitions));
  }

  LimitFill fullest_limit() const override { return transactions_.fullest_limit(); }

  std::uint64_t view_count() const override { return view_count_; }

  void refresh(std::move_only_function<void(bool)> done) override {
    store_.visit(/*linearizable=*/true, [this, to = std::move(done)](const State* state) mutable {
      to(state != nullptr && view() != nullptr);
    });
  }

  void ping(std::move_only_function<void()> done) override {
    store_.visit(/*linearizable=*/false, [to = std::move(done)](const State*) mutable { to(); });
  }

  void create_missing(std::string topic, std::move_only_function<void(ErrorCode)> done) override {
    topics_.create_missing(std::move(topic), std::move(done));
  }

  Report report() override {
    const std::shared_ptr<const View> now = view();
    if (now == nullptr) return {};
    const Promise<Report> promise;
    Future<Report> made = promise.future();
    store_.visit(/*linearizable=*/false,
                 [promise, extents = local_extents(engine_, *now)](const State* state) {
                   promise.set(state != nullptr ? make_report(*state, extents) : Report{});
                 });
    Report result = made.wait_for(500) ? made.get() : Report{};
    result.coordinates = result.ready && leads_;
    return result;
  }

 private:
  // --- requests ----------------------------------------------------------------------------------

  /// Clients keep asking the node to which they are connected. Without an answer, the listener
  /// closes the connection, and they try another node.
  bool is_cut_off() const {
    const std::shared_ptr<const View> now = view();
    return now != nullptr && store_.status().leader == kNoNode &&
           2 * options_.host->connected_nodes().size() <= now->brokers.size();
  }

  void answer_coordinator(const FindCoordinatorRequest& request, const Call& call) const {
    FindCoordinatorResponse response = for_each_key(request, find_coordinator(request));
    if (request.key_type == 1) check_transactional_ids(request, call, response);
    call.answer(response);
  }

  /// Only this answer has a text, so it tells why transactions do not work. A user with `status`
  /// finds the coordinator too, to describe them.
  void check_transactional_ids(const FindCoordinatorRequest& request, const Call& call,
                               FindCoordinatorResponse& response) const {
    const auto check = [&](auto& result, std::string_view id) {
      const Caller& caller = call.caller();
      const auto [error, why] = may_describe_transactional_id(caller, id)
                                    ? transactions_.obstacle()
                                    : transactions_.obstacle(caller, id);
      if (error == ErrorCode::kNone) return;
      result.error_code = error;
      result.error_message = why;
    };
    if (call.version() < 4) check(response, request.key);
    for (auto& result : response.coordinators) check(result, result.key);
  }

  FindCoordinatorResponse find_coordinator(const FindCoordinatorRequest& request) const {
    if (request.key_type != 0 && request.key_type != 1)
      return {.error_code = ErrorCode::kInvalidRequest,
              .error_message = "Sluice has coordinators only for consumer groups and transactions"};
    const std::shared_ptr<const View> now = view();
    const NodeId leader = store_.status().leader;
    if (now == nullptr || !now->brokers.contains(leader))
      return {.error_code = ErrorCode::kCoordinatorNotAvailable};
    const Broker& broker = now->brokers.at(leader);
    return {.node_id = static_cast<std::int32_t>(leader.value()),
            .host = broker.host,
            .port = broker.port};
  }

  /// A producer that has an id gets a new one too, as from Kafka.
  void init_producer(const InitProducerIdRequest& request, const Call& call) {
    const auto refuse = [call](ErrorCode error) {
      call.answer(InitProducerIdResponse{.error_code = error});
    };
    if (request.transactional_id) return transactions_.init(request, call);
    if (!may_write_idempotently(call.caller())) {
      call.caller().note_refusal({.name = "kafka_init_producer"});
      return refuse(ErrorCode::kClusterAuthorizationFailed);
    }
    if (view() == nullptr) return refuse(ErrorCode::kCoordinatorLoadInProgress);
    store_.propose(command::NewProducer{}, [call, refuse](Result<Verdict> verdict) {
      if (!verdict) return refuse(ErrorCode::kCoordinatorLoadInProgress);
      if (verdict->error != ErrorCode::kNone) return refuse(verdict->error);
      call.answer(InitProducerIdResponse{.producer_id = verdict->producer_id, .producer_epoch = 0});
    });
  }

  // --- the machine's thread ----------------------------------------------------------------------

  void on_state(const State& state, bool replaced) override {
    if (!serves_) return;
    has_chores_ = !state.chores().empty();
    is_crowded_ = state.is_crowded();
    has_transactional_ids_ = !state.transactions().ids().empty();
    if (replaced) on_leadership(state, term_);
    groups_.update_warning();
    transactions_.on_state(state, replaced);
    if (replaced || state.view_revision() != view_revision_) publish(state);
  }

  void on_leadership(const State& state, Term term) override {
    term_ = term;
    leads_ = term != Term{};
    if (!serves_) return;
    groups_.lead(state, term);
    transactions_.lead(state, term);
  }

  void publish(const State& state) {
    view_revision_ = state.view_revision();
    std::vector<GroupId> groups{state.view().state_group};
    for (const auto& [name, topic] : state.view().topics) {
      for (const Partition& partition : topic->partitions) groups.push_back(partition.group);
    }
    transactions_.on_view(state);
    set_view(std::make_shared<const View>(state.view()));
    if (groups == claimed_) return;
    claimed_ = std::move(groups);
    options_.host->claim({.groups = claimed_});
  }

  void set_view(std::shared_ptr<const View> view) {
    {
      const std::lock_guard lock(mutex_);
      view_.swap(view);
      ++view_count_;
    }
    if (options_.on_view) options_.on_view();
  }

  // --- the controller's thread -------------------------------------------------------------------

  void run(const std::stop_token& stop) {
    OpenedStateGroup opened;
    const bool started =
        repeat(stop, [&](Cluster& cluster) { opened = find_or_create_state_group(cluster); }) &&
        repeat(stop, [&](Cluster&) { store_.start(engine_, opened.group, *this); }) &&
        repeat(stop, [&](Cluster& cluster) { begin_to_serve(cluster); });
    if (!started) return;
    if (opened.replaces)
      tell(Notice::Level::kWarning, "kafka_state_lost",
           "Kafka's state group " + std::to_string(opened.replaces->value()) +
               " is gone: the listener begins without topics and offsets");
    topics_.open();
    tell(Notice::Level::kInfo, "kafka_ready",
         "serves Kafka's clients; group " + std::to_string(opened.group.value()) +
             " has the topics and offsets");

    // After a restore, the partitions wait for the demands of the first round.
    for (std::chrono::seconds pause = 0s; sleep(stop, pause) && !has_failed(stop);) {
      pause = do_chores(stop) ? 1s : std::clamp(2 * pause, 1s, 16s);
      if (leads_ && is_crowded_) make_room(stop);
      record_properties(stop);
      watch_weakening(stop, opened.group);
    }
  }

  void watch_weakening(const std::stop_token& stop, GroupId state_group) try {
    if (leads_ && options_.host->fsync().awaits_listener) {
      Cluster cluster = connect(stop);
      weakening_.step(cluster, store_, state_group);
    } else {
      weakening_ = {};
    }
  } catch (const Refusal&) {
    return;  // the next round tries again
  }

  void record_properties(const std::stop_token& stop) try {
    if (!leads_) owners_ = {};
    if (!leads_) local_limits_ = {};
    if (!leads_ || !has_all(options_.host->active_features(), kGroupConfig)) return;
    const bool has_owners = owners_.is_due(view());
    const bool has_limits = options_.host->has_archive() && local_limits_.is_due(view());
    if (!has_owners && !has_limits) return;
    Cluster cluster = connect(stop);
    if (has_owners) owners_.record(cluster, options_.host->connected_nodes());
    if (has_limits) local_limits_.record(cluster);
  } catch (const Refusal&) {
    return;  // the next round tries again
  }

  /// A node with a full disk must be able to start, so it appends only what is new.
  void announce(const View& now) {
    Broker address = options_.address;
    address.format_max = kStateFormat;
    address.topic_format = TopicFormat::kNew;
    const auto known = now.brokers.find(engine_.node());
    if (now.format == kStateFormat && known != now.brokers.end() &&
        known->second.host == address.host && known->second.port == address.port &&
        known->second.replicas == address.replicas)
      return;
    (void)store_.submit(command::Announce{engine_.node(), address});
  }

  void make_room(const std::stop_token& stop) try {
    if (std::chrono::steady_clock::now() < make_room_at_) return;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    Cluster cluster = connect(stop);
    const std::size_t count =
        Admin(store_, cluster)
            .expire_groups(std::chrono::floor<std::chrono::milliseconds>(now).count());
    if (count == 0) make_room_at_ = std::chrono::steady_clock::now() + 10min;
    tell(Notice::Level::kWarning, "kafka_crowded",
         "the consumer groups are near their limit; " +
             (count == 0 ? "delete unused ones"
                         : std::to_string(count) + " that were idle for 7 days are deleted"));
  } catch (const Refusal&) {
    return;  // the next round tries again
  }

  /// A cluster that has an fsync setting may have had a weak one when this node lost its power.
  bool may_have_lost_entries(Cluster& cluster) const {
    if (began_weak_) return true;
    const client::MembersOutcome now = cluster.members();
    return now.settings.contains(ClusterSetting::kFsync) ||
           now.trial.contains(ClusterSetting::kFsync);
  }

  void begin_to_serve(Cluster& cluster) {
    constexpr std::size_t kLinesMax = 100;
    // After `sluice recover` or `sluice salvage`, the node is the only voter.
    Admin admin(store_, cluster);
    const bool after_loss = may_have_lost_entries(cluster) || admin.voters() == 1;
    // A placed log loses its end only if its own nodes restart. They check it, and it must not keep
    // the other listeners from starting while they are down.
    const std::set<GroupId> unchecked =
        after_loss ? cluster.absent_from(engine_.node()) : std::set<GroupId>();
    const std::vector<std::string> surprises = admin.adopt(after_loss, unchecked);
    for (std::size_t i = 0; i < std::min(surprises.size(), kLinesMax); ++i)
      tell(Notice::Level::kWarning, "kafka_restored", surprises[i]);
    if (surprises.size() > kLinesMax)
      tell(Notice::Level::kWarning, "kafka_restored",
           "there are " + std::to_string(surprises.size() - kLinesMax) + " more such changes");

    announce(admin.view());
    store_.read([this](const State& state) {
      serves_ = true;
      on_state(state, /*replaced=*/true);
    });
  }

  /// Returns false if the controller stops first.
  bool repeat(const std::stop_token& stop, const std::function<void(Cluster&)>& step) {
    // A cluster that starts has no majority at first. That is not worth a line.
    auto tell_at = std::chrono::steady_clock::now() + 10s;
    for (auto pause = 10ms;; pause = std::min(2 * pause, 500ms)) {
      try {
        Cluster cluster = connect(stop);
        step(cluster);
        return true;
      } catch (const Refusal& refusal) {
        if (!sleep(stop, pause) || has_failed(stop)) return false;
        if (std::chrono::steady_clock::now() < tell_at) continue;
        tell_at += 60s;
        tell(Notice::Level::kWarning, "kafka_waits",
             std::string("does not serve Kafka's clients yet: ") + refusal.what());
      }
    }
  }

  /// Returns true if none is left.
  bool do_chores(const std::stop_token& stop) {
    const bool coordinates = leads_, has_chores = coordinates && has_chores_;
    const bool has_demands = demands_.is_due(*view(), coordinates);
    if (!has_chores && !has_demands) return true;
    std::string problem;
    try {
      Cluster cluster = connect(stop);
      if (has_demands) problem = demands_.settle(cluster, coordinates);
      const std::string of_chores = has_chores ? Admin(store_, cluster).do_chores() : "";
      if (problem.empty()) problem = of_chores;
    } catch (const Refusal& refusal) {
      problem = refusal.what();
    }
    const bool lasts = !problem.empty() && problem == std::exchange(last_problem_, problem);
    if (lasts && problem != std::exchange(told_problem_, problem))
      tell(Notice::Level::kWarning, "kafka_waits", "a change of a topic waits: " + problem);
    return problem.empty();
  }

  /// If the replica has stopped, its view gets old. Then other nodes must lead the partitions.
  bool has_failed(const std::stop_token& stop) {
    const ReplicaStatus status = store_.status();
    if (status.phase != ReplicaStatus::Phase::kStopped) return false;
    if (!listeners::node_runs(engine_, stop)) return true;
    leads_ = false;
    set_view(nullptr);
    options_.host->claim({});
    tell(Notice::Level::kError, "kafka_failed",
         "does not serve Kafka's clients until it is restarted: " + status.problem);
    return true;
  }

  Cluster connect(const std::stop_token& stop) const {
    return {options_.host->client_options(), 5000, [stop] { return stop.stop_requested(); }};
  }

  /// Returns false if the controller stops.
  static bool sleep(const std::stop_token& stop, std::chrono::milliseconds time) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    (void)std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
    return !stop.stop_requested();
  }

  void tell(Notice::Level level, std::string_view event, std::string text) const {
    if (on_notice_) on_notice_({level, event, std::move(text)});
  }

  Engine& engine_;
  const std::function<void(const Notice&)> on_notice_;
  const bool began_weak_;  // by the node's options, or by the settings that it had stored
  const ControllerOptions options_;
  const Durability durability_;
  LocalStore store_;
  GroupService groups_;
  TransactionService transactions_;
  TopicService topics_;

  mutable std::mutex mutex_;
  std::shared_ptr<const View> view_;
  std::atomic<std::uint64_t> view_count_ = 0;
  std::atomic<bool> leads_ = false, has_chores_ = false, is_crowded_ = false;
  std::atomic<bool> has_transactional_ids_ = false;

  // Of the machine's thread.
  bool serves_ = false;
  Term term_{};
  std::uint64_t view_revision_ = 0;
  std::vector<GroupId> claimed_;

  // Of the controller's thread.
  DemandKeeper demands_;
  OwnerKeeper owners_;
  LocalLimitKeeper local_limits_;
  WeakeningWatch weakening_;
  std::chrono::steady_clock::time_point make_room_at_{};
  std::string last_problem_, told_problem_;
  std::jthread thread_;
};

}  // namespace

std::unique_ptr<Controller> Controller::start(Engine& engine, const Config& config,
                                              ControllerOptions options) {
  return std::make_unique<NodeController>(engine, config, std::move(options));
}

}  // namespace sluice::kafka
