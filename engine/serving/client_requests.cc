#include "engine/serving/client_requests.h"

#include <utility>

#include "wire/follow.h"
#include "wire/read_many.h"
#include "wire/version_1.h"
#include "wire/version_3.h"

namespace sluice::serving {

ClientRequests::ClientRequests(io::Io& io, Options options, group::Groups& groups,
                               storage::GroupCommit& commit, const ClusterView& cluster,
                               RequestEvents& events)
    : options_(std::move(options)),
      groups_(groups),
      commit_(commit),
      cluster_(cluster),
      events_(events),
      appends_(io,
               {.cluster = options_.cluster,
                .batch_bytes_max = options_.batch_bytes_max,
                .leases = options_.leases},
               groups, waiting_, commit.stages(), events),
      reads_(io, options_.batch_bytes_max, groups, waiting_, commit, events),
      subscriptions_(io, options_.shards, groups, commit, cluster, *options_.leases, events),
      trims_(io, groups, waiting_, subscriptions_, events),
      log_ends_(io, groups, cluster, waiting_, events, options_.leases),
      tenures_(
          {io, options_.cluster, cluster, groups, *options_.leases, appends_, log_ends_, events}),
      owners_(groups, cluster, log_ends_),
      members_(io, {.shards = options_.shards, .groups = options_.groups}, groups, cluster, owners_,
               events),
      transfers_(cluster, groups, waiting_, events) {}

net::Connection::Taken ClientRequests::on_frame(ClientSession& from, const FrameView& frame) {
  // A client that does not take its answers gets nothing done: its requests stay in its socket.
  // Nor does it keep others from reading: it gives up the window that was filled for it.
  const std::size_t queued_bytes_max = options_.send_queue_bytes_max / 2;
  if (from.queued_bytes() > queued_bytes_max) {
    from.window.release();
    return Taken::kLater;
  }
  // Nodes of 0.1.1 served version 2 to clients whose hello named no version.
  if (from.version < 2 && needs_version_2(frame)) from.version = 2;
  if (frame.kind == FrameKind::kClientAppend) return appends_.on_frame(from, frame);
  if (!frame.batches.empty()) return Taken::kClose;
  if (frame.kind == kClientFollow) return subscriptions_.on_frame(from, frame);
  if (frame.kind == kClientFetch) return events_.on_fetch(from, frame);
  if (frame.kind == kClientReadMany) return reads_.on_many(from, frame, queued_bytes_max);
  switch (frame.kind) {
    case FrameKind::kClientRead:
      return reads_.on_frame(from, frame);
    case FrameKind::kClientStatus:
      return on_status(from, frame);
    case FrameKind::kClientTrim:
      return trims_.on_frame(from, frame);
    case FrameKind::kClientMembers:
      return members_.on_frame(from, frame);
    case FrameKind::kClientEnd:
      return on_log_end(from, frame);
    case FrameKind::kClientTransfer:
      return transfers_.on_frame(from, frame);
    default:
      return Taken::kClose;
  }
}

net::Connection::Taken ClientRequests::on_log_end(ClientSession& from, const FrameView& frame) {
  const auto request = envelope_as<wire::ClientEnd>(frame);
  if (request && (*request)->tenure() != nullptr) return tenures_.take(from, **request);
  return log_ends_.on_frame(from, frame);
}

void ClientRequests::on_progress(group::Group& group) {
  if (group.has_waiters && !waiting_.of(group).transfers.empty()) transfers_.on_progress(group);
  if (group.awaits_copies) {
    group.awaits_copies = false;  // whoever still waits sets it again
    log_ends_.on_copies(group);
    appends_.on_copies(group);
  }
  const Index commit = group.raft.commit_index();
  // After a transfer, this node acts as the leader until it can name the next one to its clients.
  const raft::Role role = group.raft.between_leaders() ? raft::Role::kLeader : group.raft.role();
  const std::uint64_t reads = group.raft.reads_answered();
  // Every waiter waits for an entry that was not committed when its request came, or for the read
  // index.
  if (commit == group.commit_seen && role == group.role_seen && reads == group.reads_seen) return;
  if (commit != group.commit_seen) subscriptions_.on_changed(group);
  // Most followers have no waiters, and their lists are in no cache.
  if (!group.has_waiters && role == group.role_seen && group.id != GroupId(0)) {
    group.commit_seen = commit;
    group.reads_seen = reads;
    return;
  }
  const Waiting& waiting = waiting_.of(group);
  if (std::exchange(group.commit_seen, commit) != commit) {
    if (!waiting.appends.empty() || !waiting.retries.empty()) appends_.on_committed(group);
    if (!waiting.trims.empty()) trims_.on_committed(group);
    if (group.id == GroupId(0)) members_.on_committed(group);
    if (!waiting.parked.empty()) reads_.on_committed(group);
  }
  group.reads_seen = reads;
  if (group.id == GroupId(0)) members_.on_read_index(group);
  if (!waiting.reads.empty()) reads_.on_read_index(group);
  if (!waiting.ends.empty()) log_ends_.on_read_index(group);
  const bool led = std::exchange(group.role_seen, role) == raft::Role::kLeader;
  if (led && role != raft::Role::kLeader) {
    appends_.on_stepped_down(group);
    log_ends_.on_stepped_down(group);
    tenures_.review(group.id);
  }
  group.has_waiters = !waiting_.of(group).empty();
}

void ClientRequests::let_groups_go() {
  for (group::Group* const group : groups_.leaving()) {
    reads_.on_forgotten(*group);
    subscriptions_.on_changed(*group);
    log_ends_.on_forgotten(*group);
    transfers_.on_forgotten(*group);
    appends_.on_committed(*group);
    // Other nodes may have committed the rest before the deletion.
    on_truncated(*group, Index{});
  }
  waiting_.let_groups_go(groups_);
}

void ClientRequests::on_truncated(group::Group& group, Index from) {
  appends_.on_truncated(group, from);
  trims_.on_truncated(group, from);
  members_.on_truncated(group, from);
  log_ends_.on_stepped_down(group);
}

}  // namespace sluice::serving
