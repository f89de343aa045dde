// Replicas of sluice.h.
#include "engine/replica/replica.h"

#include <algorithm>
#include <cstring>

#include "engine/c/machine.h"
#include "engine/c/node.h"
#include "engine/c/queue.h"

using namespace sluice;
using namespace sluice::c;

struct sluice_replica {
  std::shared_ptr<Queue> queue;
  void* user;
  std::unique_ptr<AnyReplica> object;
};

namespace {

std::string reason_of(Errc code) {
  switch (code) {
    case Errc::kOverloaded:
      return "the replica has inflight_max bytes of open requests: wait for some of them";
    case Errc::kTooLarge:
      return "the command does not fit into batch_bytes_max of the node";
    case Errc::kShuttingDown:
    case Errc::kConnectionLost:
      return "the replica has stopped: its status says why";
    case Errc::kUnreachable:
    case Errc::kTimeout:
      return "no leader answered in time, or this replica is behind";
    case Errc::kForbidden:
      return "the log has another owner: if it is a copy, run 'sluice group hand-over'";
    case Errc::kSequenceTooOld:
      return "the command was applied, but its reply was lost in a snapshot";
    default:
      return "the request failed as " + std::string(code_name(code));
  }
}

void fill_reply(Event& event, Result<Reply> reply) {
  if (!reply) {
    return event.fail({reply.error(), reason_of(reply.error()), is_unknown(reply.error())});
  }
  event.index = reply->index.value();
  event.text = std::move(reply->data);
  event.reply = event.text.data();
  event.reply_size = event.text.size();
}

void fill_index(Event& event, Result<Index> index) {
  if (!index) return event.fail({index.error(), reason_of(index.error())});
  event.index = index->value();
}

}  // namespace

int sluice_replica_start(sluice_node* node, const sluice_replica_options* options,
                         const sluice_machine* machine, sluice_queue* queue,
                         sluice_replica** replica) {
  return guarded([&] {
    given(replica) = nullptr;
    const sluice_replica_options from = versioned(options);
    const sluice_machine functions = versioned(machine);
    const auto events = given(queue).queue;
    ReplicaOptions to;
    set_unless_zero(to.snapshot_every, from.snapshot_every);
    set_unless_zero(to.inflight_max, from.inflight_max);
    set_unless_zero(to.keep_bytes, from.keep_bytes);
    set_unless_zero(to.lag_bytes_max, from.lag_bytes_max);
    set_unless_zero(to.timeout_ms, from.timeout_ms);
    to.version = from.version;
    to.clear_foreign_state = from.clear_foreign_state != 0;
    auto started =
        AnyReplica::start(*given(node).engine, GroupId(from.group), to, make_machine(functions));
    if (!started) throw Failure(Errc::kInvalidRequest, started.error());
    *replica = new sluice_replica{events, functions.user, std::move(*started)};
  });
}

int sluice_replica_propose(sluice_replica* replica, uint64_t tag, const void* command,
                           size_t size) {
  const auto begin = [&] { return replica->object->propose(bytes_at(command, size)); };
  return guarded([&] { given(replica).queue->submit(tag, begin, &fill_reply); });
}

int sluice_replica_read(sluice_replica* replica, uint64_t tag, int linearizable,
                        void (*look)(void* user, void* argument), void* argument) {
  const auto begin = [&] {
    require(look != nullptr, "a read needs a function");
    const Promise<Result<Index>> done;
    replica->object->visit(linearizable != 0, [=, user = replica->user](auto machine) {
      if (!machine) return done.set(fail(machine.error()));
      look(user, argument);
      done.set(Index(0));
    });
    return done.future();
  };
  return guarded([&] { given(replica).queue->submit(tag, begin, &fill_index); });
}

int sluice_replica_snapshot(sluice_replica* replica, uint64_t tag) {
  const auto begin = [&] { return replica->object->snapshot(); };
  return guarded([&] { given(replica).queue->submit(tag, begin, &fill_index); });
}

int sluice_replica_status(const sluice_replica* replica, sluice_replica_state* state) {
  static_assert(static_cast<int>(ReplicaStatus::Phase::kStopped) == SLUICE_STOPPED);
  return guarded([&] {
    require(given(state).size >= sizeof state->size, "set `size` of the struct to its sizeof");
    require(!given(replica).queue->is_in_child(), "the replica belongs to the parent process");
    const ReplicaStatus status = replica->object->status();
    sluice_replica_state own{.size = std::min(state->size, sizeof own),
                             .phase = static_cast<uint32_t>(status.phase),
                             .leader = status.leader.value(),
                             .applied_index = status.applied_index.value(),
                             .commit_index = status.commit_index.value(),
                             .first_index = status.first_index.value(),
                             .snapshot_index = status.snapshot_index.value(),
                             .problem = {},
                             .active_version = status.active_version,
                             .differs_index = status.differs_index.value()};
    status.problem.copy(own.problem, sizeof own.problem - 1);
    std::memcpy(state, &own, own.size);
  });
}

void sluice_replica_free(sluice_replica* replica) { delete replica; }
