#include "tools/listeners/etcd/server/maintenance.h"

#include <algorithm>
#include <chrono>
#include <stdexcept>
#include <utility>

#include "tools/listeners/common/blocking_cluster.h"
#include "tools/listeners/etcd/server/heap.h"
#include "tools/listeners/etcd/store/checks.h"

namespace sluice::etcd::server {
namespace {

using Clock = std::chrono::steady_clock;
using Task = std::function<Errc(const std::stop_token&)>;

/// Returns kOk or kTimeout.
Errc poll_until(Clock::time_point deadline, const std::stop_token& stop,
                const std::function<bool()>& is_done) {
  while (!stop.stop_requested() && Clock::now() < deadline) {
    if (is_done()) return Errc::kOk;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return Errc::kTimeout;
}

/// Runs the task on another thread, with a line in the audit log, and answers the call.
void run_audited(Context& context, Controller& controller, const CallPtr& call, const Task& task) {
  const std::shared_ptr<const Caller> caller = call->caller();
  const Caller::Act act{.name = kMethods[call->method].audit_name, .group = context.options.group};
  if (!caller || !caller->begin_change(act)) return refuse(*call, Errc::kOverloaded);
  controller.maintain(
      [&context, asked = call, caller, act, task](const std::stop_token& stop) mutable {
        const Errc code = task(stop);
        caller->end_change(act, code);
        context.mailbox.post([&context, to = std::move(asked), code] {
          if (code != Errc::kOk) return refuse(*to, code);
          context.answer(*to, Status::kOk, context.facts.revision, {});
        });
      });
}

Errc release_compacted(Backend& backend, Clock::time_point deadline, const std::stop_token& stop) {
  const Errc code = poll_until(deadline, stop, [&] {
    backend.tick();  // Each one frees a part.
    return !backend.facts().can_sweep;
  });
  // A busy node can outlast both waits. release_idle_pages() then does the rest.
  constexpr std::chrono::seconds kPatience(2);
  // The machine's thread frees the last part after it has published the facts.
  backend.tick();
  (void)poll_until(Clock::now() + kPatience, stop, [&] { return !backend.is_tick_late(); });
  (void)poll_until(Clock::now() + kPatience, stop, release_free_pages);
  return code;
}

/// A node without a replica would hand the leadership on at once.
bool can_lead(const ListenerHost& host, GroupId group, std::uint64_t member) {
  const auto is_member = [member](NodeId node) { return node.value() == member; };
  return std::ranges::any_of(host.voting_nodes(), is_member) &&
         std::ranges::any_of(host.nodes_that_claim(group), is_member);
}

Errc transfer(const ListenerHost& host, const AnyReplica& replica,
              const client::TransferOptions& wanted, Clock::time_point deadline,
              const std::stop_token& stop) try {
  listeners::BlockingCluster<listeners::exception_with_message<std::runtime_error>> cluster(
      host.client_options(), wanted.timeout_ms, [stop] { return stop.stop_requested(); });
  // A target that lags is refused until it has caught up.
  (void)poll_until(deadline, stop,
                   [&] { return cluster.wait(cluster->transfer(wanted)).code == Errc::kOk; });
  // The caller's next Status must name the new leader.
  return poll_until(deadline, stop, [&] { return replica.status().leader == wanted.to; });
} catch (const std::runtime_error&) {
  return Errc::kTimeout;
}

}  // namespace

void defragment(Context& context, Controller& controller, const CallPtr& call) {
  const Clock::time_point deadline = Clock::now() + std::chrono::minutes(1);
  run_audited(context, controller, call,
              [&backend = context.backend, deadline](const std::stop_token& stop) {
                return release_compacted(backend, deadline, stop);
              });
}

void move_leader(Context& context, Controller& controller, const CallPtr& call,
                 std::string_view message) {
  etcdserverpb::MoveLeaderRequest request;
  if (const Status status = parse(message, request); status != Status::kOk)
    return refuse(*call, status);
  const AnyReplica& replica = *context.backend.replica();
  const ListenerHost& host = controller.host();
  if (replica.status().leader != context.node)
    return call->finish(Code::kFailedPrecondition, "etcdserver: not leader");
  if (request.targetid() == context.node.value())
    return context.answer(*call, Status::kOk, context.facts.revision, {});
  if (!can_lead(host, context.options.group, request.targetid()))
    return call->finish(Code::kFailedPrecondition, "etcdserver: bad leader transferee");
  const client::TransferOptions wanted{
      .group = context.options.group, .to = NodeId(static_cast<std::uint32_t>(request.targetid()))};
  const Clock::time_point deadline = Clock::now() + std::chrono::seconds(7);
  run_audited(context, controller, call,
              [&host, &replica, wanted, deadline](const std::stop_token& stop) {
                return transfer(host, replica, wanted, deadline, stop);
              });
}

}  // namespace sluice::etcd::server
