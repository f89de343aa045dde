#include "tools/listeners/redis/service.h"

#include <fmt/format.h>
#include <pthread.h>

#include <algorithm>

#include "tools/listeners/common/metrics_text.h"
#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/cluster.h"
#include "tools/listeners/redis/log/hold.h"

namespace sluice::redis {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr milliseconds kServiceTick(100);
constexpr seconds kSuccessorWait(1), kVerdictWait(2), kStableTime(10), kRestartPauseMax(30);
constexpr seconds kRepairPauseMax(2);

}  // namespace

/// Says if this node could serve soon after an election.
class Service::Readiness {
 public:
  bool update(const ReplicaStatus& status, bool leads) {
    const Clock::time_point now = Clock::now();
    if (status.phase != ReplicaStatus::Phase::kRunning) {
      has_goal_ = false;
      goals_reached_ = 0;
      return false;
    }
    if (!has_goal_ || status.applied_index >= goal_) {
      if (std::exchange(has_goal_, true) || leads) ++goals_reached_;
      goal_ = status.commit_index;
      goal_set_at_ = now;
    }
    // A follower takes longer, so that the first leader of a cluster need not hand over to it.
    return goals_reached_ >= (leads ? 1 : kFollowerGoals) && now - goal_set_at_ < kLagMax;
  }

 private:
  static constexpr std::uint64_t kFollowerGoals = 3;
  static constexpr seconds kLagMax{2};

  bool has_goal_ = false;
  Index goal_{};
  Clock::time_point goal_set_at_;
  std::uint64_t goals_reached_ = 0;
};

Service::Service(Engine& engine, std::shared_ptr<ListenerHost> host, ServiceOptions options)
    : engine_(engine),
      host_(std::move(host)),
      options_(std::move(options)),
      alarms_(options_.on_notice),
      proxy_(options_.proxy, *host_),
      repair_({*host_, options_.group, engine_.node(), alarms_,
               milliseconds(options_.proxy.silence_ms_max()), options_.on_notice,
               [this] {
                 pause(milliseconds(5));
                 return !stops();
               },
               options_.compare_ms != 0}) {
  {
    const auto ignore = [](const std::string&) {};
    RedisProcess trial(options_.server, {ignore, ignore});
    try {
      trial.prepare();
      alarms_.check_version(trial.kind());
    } catch (const Error& error) {
      throw Error(
          fmt::format("{} does not start with these settings, or is older than version 7: {}",
                      options_.server.program, trial.explain(error.what())));
    }
  }
  thread_ = std::thread([this] { run(); });
}

Service::~Service() {
  report([this](News&) { stops_ = true; });
  thread_.join();
}

// --- the threads of the machine ----------------------------------------------------------------

void Service::report(const std::function<void(News&)>& change) {
  const std::lock_guard lock(mutex_);
  change(news_);
  news_.has_changed = true;
  changed_.notify_one();
}

void Service::on_server(const std::string& kind) {
  ++starts_;
  alarms_.check_version(kind);
  report([&](News& news) { news.server = kind; });
}

void Service::on_leading(Term term) {
  report([&](News& news) { news.leading = term; });
}

void Service::on_takeover(Index era, const Takeover& takeover) {
  report([&](News& news) {
    news.takeover = {era, takeover};
    if (takeover.id == 0) news.takeover_term = {};
  });
}

void Service::on_promotion(Promotion promotion) {
  report([&](News& news) { news.promotion = std::move(promotion); });
}

void Service::on_finding() {
  report([](News&) {});
}

void Service::on_end(const std::string& why, bool is_failure) {
  report([&](News& news) {
    if (!news.end.empty()) return;
    news.end = why;
    news.is_failure = is_failure;
  });
}

// --- the service's thread ----------------------------------------------------------------------

void Service::wait(Clock::duration time) {
  report_conditions();
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, time, [this] { return news_.has_changed; });
  news_.has_changed = false;
}

void Service::pause(Clock::duration time) {
  for (const auto end = Clock::now() + time; Clock::now() < end && !stops(); follow_takeovers()) {
    wait(std::min<Clock::duration>(kServiceTick, end - Clock::now()));
  }
}

void Service::run() {
  ::pthread_setname_np(::pthread_self(), "redis-service");
  try {
    prepare_group();
    while (!stops()) run_machine();
  } catch (const Error& error) {
    if (!stops()) options_.fail(error.what());
  }
}

void Service::prepare_group() {
  auto warn_at = Clock::now() + kStableTime;
  for (; !stops(); pause(kServiceTick)) {
    try {
      if (options_.group.value() >= engine_.groups()) {
        throw Error(fmt::format("the cluster has no group {}", options_.group.value()));
      }
      Cluster cluster(host_->client_options(), options_.group, 2000, [this] { return stops(); });
      cluster.adopt_group(engine_.node());
      forward_address_ = !options_.forward_address.empty()
                             ? options_.forward_address
                             : fmt::format("{}:{}", host_of(cluster.address_of(engine_.node())),
                                           proxy_.forward_port());
      break;
    } catch (const ForeignGroup&) {
      throw;
    } catch (const Error& error) {
      if (Clock::now() < warn_at || stops()) continue;
      warn_at = Clock::now() + std::chrono::minutes(1);
      on_notice({Notice::Level::kWarning, "redis_waits",
                 fmt::format("Redis waits for the cluster: {}", error.what())});
    }
  }
}

void Service::run_machine() {
  report([](News& news) { news = {}; });
  const Clock::time_point began = Clock::now();
  const std::uint64_t takeover_id = random_id();
  const Repair::Start start = repair_.begin();
  auto owned =
      std::make_unique<Machine>(MachineOptions{.server = options_.server,
                                               .node = engine_.node(),
                                               .takeover_id = takeover_id,
                                               .checks_snapshots = !options_.trusts_snapshots,
                                               .skips_errors = start.skips_errors,
                                               .failing_blocks = start.failing_blocks,
                                               .checks_replay = options_.compare_ms != 0},
                                static_cast<Events&>(*this), alarms_);
  Machine& machine = *owned;
  ReplicaOptions replica_options = options_.replica;
  replica_options.replace_from = start.from;
  replica_options.replace_index = start.index;
  const auto replica =
      AnyReplica::start(engine_, options_.group, replica_options, std::move(owned));
  if (!replica) throw Error(replica.error());

  const bool was_primary = follow_machine(**replica, machine, takeover_id);
  leader_ = kNoNode;
  health_.silence_ms = 0;
  proxy_.end_primary();
  machine.abandon();
  set_ready(false);
  comparer_.reset();
  repair_.on_end();
  std::unique_lock lock(mutex_);
  const std::string why = news_.end;
  const bool is_failure = news_.is_failure;
  lock.unlock();
  if (stops()) return;
  on_notice({is_failure ? Notice::Level::kWarning : Notice::Level::kInfo, "redis_rebuild",
             why + ", so a new Redis is built from the log"});
  if (was_primary) await_successor(takeover_id);

  // A Redis that has served was built well. One that fails while it is built may do so again.
  const bool has_worked = was_primary || (has_been_ready_ && Clock::now() - began > kStableTime);
  failures_ = has_worked || !is_failure ? 0 : std::min(failures_ + 1, 16u);
  // One failure can have any cause. A second one before the end of the log is that of the data.
  const bool fails_again = failures_ >= 2 && machine.was_fed() && !machine.has_caught_up();
  const bool cannot_apply = is_failure && !was_primary &&
                            (machine.has_refused_write() || fails_again || start.skips_errors);
  if (cannot_apply && repair_.on_cannot_apply(**replica, machine, why)) return;
  if (failures_ < 2) return;
  // A stopped replica shows in `sluice health` and in the alerts.
  (*replica)->visit(/*linearizable=*/false, [why](Result<const StateMachine*> state) {
    if (state) throw Error(why);
  });
  // Only a running replica hears of a new primary, or of `sluice redis recover`.
  const seconds pause_max = machine.has_refused_write() ? kRepairPauseMax : kRestartPauseMax;
  pause(std::min<Clock::duration>(kServiceTick * (1 << failures_), pause_max));
}

bool Service::follow_machine(AnyReplica& replica, Machine& machine, std::uint64_t takeover_id) {
  Readiness readiness;
  bool is_primary = false;
  Clock::time_point leader_seen_at = Clock::now();
  has_been_ready_ = false;
  for (; !stops_; wait(kServiceTick)) {  // it still serves while the node drains
    follow_takeovers();
    offset_ = machine.offset();
    const ReplicaStatus status = replica.status();
    leader_ = status.leader;
    health_.silence_ms = machine.silence_ms();
    std::unique_lock lock(mutex_);
    if (!news_.end.empty()) break;
    const bool leads = news_.leading != Term{};
    const bool is_checked = news_.checked == news_.leading;
    std::optional<Promotion> promotion = std::exchange(news_.promotion, std::nullopt);
    lock.unlock();

    if (status.leader != kNoNode) leader_seen_at = Clock::now();
    if (Clock::now() - leader_seen_at > milliseconds(options_.proxy.timeout_ms)) {
      proxy_.close_forwarded();  // this node would not hear of another primary
      leader_seen_at = Clock::now();
    }
    if (machine.is_ahead()) {
      compare_with_others(replica);
      continue;
    }
    const bool is_close = readiness.update(status, leads);
    if (promotion) {
      is_primary = true;
      begin_primary(replica, machine, std::move(*promotion));
    }
    if (is_primary) {
      repair_.lead(replica, machine);
      set_ready(is_close);
      continue;
    }
    if (machine.roster().differs()) set_ready(false);  // before follow() waits for its report
    if (const std::string why = repair_.follow(replica, machine, status); !why.empty()) {
      on_end(why, /*is_failure=*/false);
      break;
    }
    set_ready(is_close && repair_.is_candidate(machine));
    // The takeover of a Redis that fails would end a primary that is the only one with the data.
    const bool takes_over = leads && repair_.may_take_over(machine);
    if (takes_over && is_checked) {
      propose_takeover(replica, takeover_id);
    } else if (takes_over ||
               (status.phase == ReplicaStatus::Phase::kRunning && !machine.has_caught_up())) {
      catch_up(replica, machine);
    }
  }
  follow_takeovers();
  return is_primary;
}

void Service::catch_up(AnyReplica& replica, Machine& machine) {
  std::unique_lock lock(mutex_);
  if (std::exchange(news_.catches_up, true)) return;
  const Term term = news_.leading;
  lock.unlock();
  replica.visit(/*linearizable=*/true, [this, &machine, term](Result<const StateMachine*> state) {
    const bool has_caught_up = state && machine.catch_up();
    const std::lock_guard guard(mutex_);
    news_.catches_up = false;
    if (!has_caught_up) return;  // It wakes nobody, so the next attempt waits for a tick.
    news_.checked = term;
    news_.has_changed = true;
    changed_.notify_one();
  });
}

void Service::begin_primary(AnyReplica& replica, const Machine& machine, Promotion promotion) {
  Notice notice(
      Notice::Level::kInfo, "redis_primary",
      fmt::format("this node's Redis is the primary, from offset {} on", promotion.offset));
  notice.numbers = {{"term", promotion.term}, {"offset", promotion.offset}};
  repair_.on_promotion(replica);
  repair_.lead(replica, machine);  // before the first reply
  promotion.holds_replies = repair_.holds_replies();
  if (options_.compare_ms != 0) {
    const auto has_followers = [this] {
      return std::ranges::any_of(host_->nodes_that_claim(options_.group),
                                 [this](NodeId node) { return node != engine_.node(); });
    };
    comparer_.emplace(Comparer::Context{replica, machine, alarms_, promotion.server,
                                        promotion.takeover_id, milliseconds(options_.compare_ms),
                                        has_followers});
  }
  proxy_.begin_primary(std::move(promotion), replica,
                       [this](const std::string& why) { on_end(why, /*is_failure=*/true); });
  on_notice(notice);
}

/// The digest of a snapshot shows if other nodes have the same writes. If a majority has not, the
/// replica stops and sets its snapshots aside. Either way the next machine agrees with the
/// majority.
void Service::compare_with_others(AnyReplica& replica) {
  set_ready(false);
  on_notice(
      {Notice::Level::kWarning, "redis_ahead",
       "this node's snapshot has writes that the log has lost, so the nodes compare their states"});
  Future<Result<Index>> taken = replica.snapshot();
  while (!taken.ready() && !stops()) pause(kServiceTick);
  pause(kVerdictWait);
  if (taken.ready() && taken.get()) on_end("the states are compared", /*is_failure=*/false);
}

void Service::propose_takeover(AnyReplica& replica, std::uint64_t takeover_id) {
  std::unique_lock lock(mutex_);
  const Term term = news_.leading;
  if (term == Term{} || term != news_.checked || std::exchange(news_.takeover_term, term) == term)
    return;
  const Settings& settings = options_.server.settings;
  const Takeover takeover{.id = takeover_id,
                          .term = term.value(),
                          .node = engine_.node().value(),
                          .databases = settings.databases,
                          .settings = salted_digest(takeover_id, settings.shared),
                          .has_password = settings.has_password,
                          .server = news_.server,
                          .address = forward_address_};
  lock.unlock();
  proxy_.ask_to_hand_over();
  replica.propose(encode(takeover)).then([this, term](const Result<Reply>& reply) {
    // It wakes nobody, so the next attempt waits for a tick.
    const std::lock_guard guard(mutex_);
    if (!reply && news_.takeover_term == term) news_.takeover_term = {};
  });
}

/// The old replica soon learns where to forward clients. A new one would first load its snapshot.
void Service::await_successor(std::uint64_t takeover_id) {
  const Clock::time_point end = Clock::now() + kSuccessorWait;
  const auto has_candidate = [this] {
    return std::ranges::any_of(host_->nodes_that_claim(options_.group),
                               [this](NodeId node) { return node != engine_.node(); });
  };
  while (takeover_.id == takeover_id && has_candidate() && Clock::now() < end && !stops()) {
    wait(kServiceTick);
    follow_takeovers();
  }
}

void Service::set_ready(bool is_ready) {
  has_been_ready_ |= is_ready;
  if (is_ready_.exchange(is_ready) == is_ready) return;
  host_->claim({is_ready ? std::vector{options_.group} : std::vector<GroupId>()});
}

void Service::follow_takeovers() {
  std::unique_lock lock(mutex_);
  const auto news = std::exchange(news_.takeover, std::nullopt);
  lock.unlock();
  // A new machine passes the old takeovers again.
  if (news && news->first > era_) {
    std::tie(era_, takeover_) = *news;
    const bool differ =
        takeover_.id != 0 && !is_hold(takeover_) &&
        takeover_.settings != salted_digest(takeover_.id, options_.server.settings.shared);
    if (!settings_differ_.exchange(differ) && differ) {
      on_notice(
          {Notice::Level::kWarning, "redis_settings_differ",
           fmt::format("node {} became the primary with other users, databases or modules than "
                       "this node has: give all nodes the same redis.conf",
                       takeover_.node)});
    }
    set_route();
  } else if (resolve_at_ && Clock::now() >= *resolve_at_) {
    set_route();
  }
}

void Service::set_route() {
  Route route{.takeover_id = takeover_.id};
  resolve_at_.reset();
  health_.obstacle.clear();
  if (takeover_.id == 0 || takeover_.node == engine_.node().value()) return proxy_.set_route(route);
  if (is_hold(takeover_)) {
    route.obstacle = "an import is unfinished: cut over, or run 'sluice redis import --abort'";
    return proxy_.set_route(route);
  }
  if (options_.server.settings.has_password && !takeover_.has_password) {
    route.obstacle = fmt::format("this node needs a password, and the primary on node {} has none",
                                 takeover_.node);
    health_.obstacle = route.obstacle;
    return proxy_.set_route(route);
  }
  try {
    route.addresses = resolve(takeover_.address);
  } catch (const Error&) {
    resolve_at_ = Clock::now() + seconds(1);
    health_.obstacle = takeover_.address + " does not resolve";
  }
  proxy_.set_route(route);
}

void Service::report_conditions() {
  const ProxyFigures& proxy = proxy_.figures();
  const NodeId own = engine_.node();
  health_.is_primary = proxy.is_primary != 0 && leader_ == own;
  health_.knows_primary = takeover_.id != 0 && takeover_.node == leader_.value() && leader_ != own;
  if (health_.is_primary) {
    const Clock::time_point answered_at = proxy.answered_at;
    health_.silence_ms = static_cast<std::uint64_t>((Clock::now() - answered_at) / milliseconds(1));
    health_.runs_script = proxy.is_busy;
    health_.lacks_follower = lacks_follower(*host_, options_.group, own);
  }
  health_.is_ready = is_ready_;
  health_.has_been_ready = has_been_ready_ && leader_ != kNoNode;
  health_.awaits_comparison = repair_.awaits_comparison();
  health_.is_held = is_hold(takeover_);
  health_.cannot_apply = alarms_.has(Alarm::kCannotApply);
  health_.differs = alarms_.has(Alarm::kDiffers);
  health_.holds_replies = alarms_.has(Alarm::kHoldsReplies);
  health_.awaits_majority = alarms_.has(Alarm::kAwaitsMajority);
  health_.snapshot_refused = alarms_.has(Alarm::kSnapshotRefused);
  health_.snapshot_unchecked = alarms_.has(Alarm::kSnapshotUnchecked);
  health_.not_compared = alarms_.has(Alarm::kNotCompared);
  reporter_.tell(health_);
}

// --- any thread --------------------------------------------------------------------------------

std::string Service::metrics() const {
  listeners::MetricsText out("sluice_redis_");
  const ProxyFigures& proxy = proxy_.figures();
  out.gauge("up", is_ready_ ? 1 : 0, "1 if this node's Redis serves, or could take over.");
  out.gauge("primary", proxy.is_primary.load(), "1 if this node's Redis serves the clients.");
  out.gauge("offset_bytes", offset_.load(), "Committed bytes of the replication stream.");
  out.gauge("connections", proxy.connections.load(),
            "Connections of clients, direct or forwarded.");
  out.gauge("forwarded_connections", proxy.forwarded_connections.load(),
            "Connections that this node forwards to the primary.");
  out.gauge("buffered_bytes", proxy.buffered_bytes.load(),
            "Commands and replies that wait in the proxy.");
  out.gauge("uncommitted_bytes", proxy.uncommitted_bytes.load(),
            "Bytes by which the primary is ahead of the log.");
  out.gauge("settings_differ", settings_differ_ ? 1 : 0,
            "1 if the primary has other users, databases or modules.");
  out.counter("starts_total", starts_.load(), "Redis processes that this node has started.");
  out.counter("rounds_total", proxy.rounds.load(), "Rounds of replies.");
  out.counter("read_barriers_total", proxy.read_barriers.load(),
              "Rounds that a majority confirmed without a write.");
  alarms_.add_metrics(out);
  return out.take();
}

}  // namespace sluice::redis
