#include "tools/listeners/etcd/server/controller.h"

#include <pthread.h>

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "tools/listeners/common/blocking_cluster.h"
#include "tools/listeners/common/node_runs.h"
#include "tools/listeners/etcd/server/heap.h"
#include "tools/listeners/etcd/server/store_group.h"

namespace sluice::etcd::server {
namespace {

using namespace std::chrono_literals;

/// A later attempt may succeed.
struct Delay : std::runtime_error {
  using std::runtime_error::runtime_error;
};

listeners::BlockingCluster<listeners::exception_with_message<Delay>> call_cluster(
    client::Options own, std::uint32_t timeout_ms, const std::stop_token& stop) {
  return {std::move(own), timeout_ms, [stop] { return stop.stop_requested(); }};
}

/// Returns what `function` returns for the machine. Throws Delay.
template <class Function>
bool ask_machine(AnyReplica& replica, bool linearizable, const std::stop_token& stop,
                 Function function) {
  const Promise<Result<bool>> promise;
  Future<Result<bool>> answer = promise.future();
  replica.visit(linearizable, [promise, function](Result<const StateMachine*> machine) {
    if (!machine) return promise.set(fail(machine.error()));
    promise.set(function(static_cast<const Machine&>(**machine)));
  });
  while (!answer.wait_for(20))
    if (stop.stop_requested()) throw Delay("the node stops");
  const Result<bool> result = answer.get();
  if (!result) throw Delay("the store waits for a leader, or for entries that it has missed");
  return *result;
}

}  // namespace

Controller::Controller(Engine& engine, ListenerHost& host, Backend& backend, const Options& options,
                       Events events)
    : engine_(engine),
      host_(host),
      backend_(backend),
      options_(options),
      events_(std::move(events)) {}

void Controller::start() {
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void Controller::run(const std::stop_token& stop) {
  ::pthread_setname_np(::pthread_self(), "etcd-control");
  std::string problem;
  std::uint64_t members_revision = 0;
  const auto take = [&] {
    auto cluster = call_cluster(host_.client_options(), 3000, stop);
    problem = cluster.get(take_store_group(*cluster, options_.group, engine_.node()));
    members_revision = cluster.members().revision;
  };
  if (!repeat(stop, take)) return;
  if (problem.empty() && !repeat(stop, [&] {
        if (const std::string why = backend_.start(engine_, members_revision); !why.empty())
          throw Delay(why);
      }))
    return;
  if (!problem.empty()) return events_.on_failure(problem);
  // Only a leader with a replica expires leases. Each new leader restarts their timers, so a node
  // that returns must not take the leadership back.
  host_.claim({.groups = {options_.group}, .spread = false});
  if (!repeat(stop, [&] { catch_up(stop); })) return;
  review_revision();
  // A node with a full disk cannot announce itself, and serves all the same.
  bool is_announced = announce(stop);
  if (announcement_.valid()) (void)announcement_.wait_for(500);
  refresh_members(stop);
  backend_.expect_clients();
  events_.on_caught_up();
  events_.on_notice({Notice::Level::kInfo, "etcd_ready",
                     "serves etcd's clients; group " + std::to_string(options_.group.value()) +
                         " has the store"});

  for (; !stop.stop_requested() && is_in_service(stop); sleep(stop, 500ms, /*for_requests=*/true)) {
    std::unique_lock lock(mutex_);
    auto requests = std::exchange(requests_, {});
    lock.unlock();
    if (!requests.empty() || members_.empty() || is_learner()) refresh_members(stop);
    for (auto& done : requests) done(members_);
    is_announced = is_announced || announce(stop);
    review_limits();
    release_idle_pages();
  }
}

bool Controller::repeat(const std::stop_token& stop, const std::function<void()>& step) {
  // A cluster that starts has no majority at first. That is not worth a line.
  auto tell_at = std::chrono::steady_clock::now() + 10s;
  for (auto pause = 10ms;; pause = std::min(2 * pause, 200ms)) {
    try {
      step();
      return true;
    } catch (const Delay& delay) {
      sleep(stop, pause, /*for_requests=*/false);
      if (stop.stop_requested() || (backend_.replica() != nullptr && !is_in_service(stop)))
        return false;
      if (std::chrono::steady_clock::now() < tell_at) continue;
      tell_at += 60s;
      events_.on_notice({Notice::Level::kWarning, "etcd_waits",
                         std::string("does not serve etcd's clients yet: ") + delay.what()});
    }
  }
}

void Controller::catch_up(const std::stop_token& stop) {
  const auto is_adopted = [](const Machine& machine) {
    return machine.availability() != Status::kStarting;
  };
  if (ask_machine(*backend_.replica(), /*linearizable=*/true, stop, is_adopted)) return;
  throw Delay("no node with 'sluice etcd' has led the group yet");
}

void Controller::review_revision() const {
  const Revision revision = backend_.facts().revision;
  if (options_.revision_digits == RevisionDigits::k16 || revision < kShortRevisionsEnd) return;
  const std::string reached = "the store has reached revision " + std::to_string(revision);
  events_.on_notice(
      {Notice::Level::kWarning, "options",
       options_.revision_digits == RevisionDigits::k14
           ? "--revision-digits 14 has no effect: " + reached + ", and revisions never fall"
           : reached + ", so clients in Lua, such as APISIX, miss events: they keep 14 digits. "
                       "Without such clients, pass --revision-digits 16"});
}

bool Controller::announce(const std::stop_token& stop) try {
  if (announcement_.valid() && !announcement_.ready()) return false;
  etcdserverpb::Member own;
  own.set_id(engine_.node().value());
  own.set_name(options_.name);
  for (const Url& url : options_.advertised) own.add_clienturls(url.text());
  const std::string message = own.SerializeAsString();
  const auto is_known = [message, id = own.id()](const Machine& machine) {
    const auto found = machine.store().members().find(id);
    return found != machine.store().members().end() && found->second.SerializeAsString() == message;
  };
  if (ask_machine(*backend_.replica(), /*linearizable=*/false, stop, is_known)) return true;
  announcement_ = backend_.replica()->propose(
      Command{CommandKind::kAnnounce, engine_.node().value(), message}.encode());
  return false;
} catch (const Delay&) {
  return false;
}

void Controller::refresh_members(const std::stop_token& stop) try {
  Members members = call_cluster(host_.client_options(), 1000, stop).members().members;
  std::erase_if(members, [](const client::Member& member) {
    return member.state == client::Member::State::kRemoved;
  });
  const std::lock_guard lock(mutex_);
  members_ = std::move(members);
} catch (const Delay&) {
  return;
}

void Controller::fetch_members(std::move_only_function<void(const Members&)> done) {
  const std::lock_guard lock(mutex_);
  requests_.push_back(std::move(done));
  changed_.notify_one();
}

bool Controller::is_learner() const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(members_, [this](const client::Member& member) {
    return member.node == engine_.node() && member.state == client::Member::State::kLearner;
  });
}

bool Controller::is_in_service(const std::stop_token& stop) {
  const ReplicaStatus status = backend_.replica()->status();
  if (status.phase != ReplicaStatus::Phase::kStopped) return true;
  if (listeners::node_runs(engine_, stop)) leave_service(status.problem);
  return false;
}

void Controller::review_limits() {
  using Time = std::chrono::steady_clock::time_point;
  const StoreFacts facts = backend_.facts();
  if (facts.limits.with(options_.request_bytes_max, options_.txn_ops_max) == facts.limits) {
    warn_of_limits_at_ = {};
    return;
  }
  const Time now = std::chrono::steady_clock::now();
  if (warn_of_limits_at_ == Time{}) warn_of_limits_at_ = now + 2s;
  if (now < warn_of_limits_at_) return;
  warn_of_limits_at_ = Time::max();
  events_.on_notice({Notice::Level::kWarning, "etcd_limits",
                     "the store has --max-request-bytes " +
                         std::to_string(facts.limits.request_bytes) + " and --max-txn-ops " +
                         std::to_string(facts.limits.txn_ops) +
                         ". The values of this node count when it leads: give all nodes the same"});
}

void Controller::leave_service(const std::string& why) {
  host_.claim({});
  events_.on_out_of_service();
  events_.on_notice({Notice::Level::kError, "etcd_failed",
                     "does not serve etcd's clients until it is restarted: " + why});
}

void Controller::sleep(const std::stop_token& stop, std::chrono::milliseconds time,
                       bool for_requests) {
  std::unique_lock lock(mutex_);
  (void)changed_.wait_for(lock, stop, time, [&] { return for_requests && !requests_.empty(); });
}

}  // namespace sluice::etcd::server
