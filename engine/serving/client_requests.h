// What clients ask of this shard. Each kind of request has a class of its own; this one hands out
// the frames, and tells all of them what happened to a group.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "engine/group/groups.h"
#include "engine/serving/append.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/log_end.h"
#include "engine/serving/members.h"
#include "engine/serving/owners.h"
#include "engine/serving/read.h"
#include "engine/serving/request_events.h"
#include "engine/serving/subscriptions.h"
#include "engine/serving/tenures.h"
#include "engine/serving/transfer.h"
#include "engine/serving/trim.h"
#include "engine/serving/waiting.h"
#include "wire/figures.h"
#include "wire/frame.h"

namespace sluice::access {
class NodeAccess;
}

namespace sluice::serving {

class ClientRequests {
 public:
  struct Options {
    NodeId node;
    ShardId shard;
    ClusterId cluster;
    std::uint32_t shards = 0;
    std::uint32_t groups = 0;
    std::uint32_t batch_bytes_max = 0;
    std::size_t send_queue_bytes_max = 0;
    std::string program;                          // Config::program
    std::function<std::uint32_t()> disk_percent;  // used part of the disk; may be empty
    std::function<Figures()> figures{};           // of this shard; may be empty
    const access::NodeAccess* access = nullptr;   // for the status
    std::string directory_path{};                 // for the status; empty: the node has only one
    std::function<std::map<ClusterSetting, SettingInUse>()> settings{};  // in use; may be empty
    std::shared_ptr<Leases> leases = std::make_shared<Leases>();         // of the node
  };

  ClientRequests(io::Io& io, Options options, group::Groups& groups, storage::GroupCommit& commit,
                 const ClusterView& cluster, RequestEvents& events);

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);

  /// Before the messages of the group's Raft leave: they may ask for a read index.
  void ask_read_index(group::Group& group) {
    if (!group.has_waiters || !waiting_.of(group).read_index_due) return;
    groups_.use(group);
    waiting_.of(group).ask_read_index(group.raft);
  }
  /// True if no other clients wait for the group than those of appends.
  [[nodiscard]] bool has_only_appends(const group::Group& group) {
    return !group.has_waiters || waiting_.of(group).has_only_appends();
  }
  /// The group was visited: answers who waited, if its commit index or role changed. Committed
  /// trims are applied already.
  void on_progress(group::Group& group);
  /// The entries from `from` on left the group's log.
  void on_truncated(group::Group& group, Index from);
  /// Answers all who wait for a group that leaves (Groups::mark_leaving()).
  void let_groups_go();
  void on_inserted(const group::Group& group) { waiting_.on_inserted(group); }
  void on_idle(const group::Group& group) { waiting_.on_idle(group); }
  /// A connection is closing: its reads are given up.
  void on_closing(ClientSession& client) {
    reads_.on_closing(client);
    subscriptions_.on_closing(client);
  }

  /// Sends the results of appends that gathered, if the socket takes them.
  void flush(ClientSession& to) {
    if (!to.append_results.empty()) appends_.flush(to);
  }
  /// Once per tick: answers who waited long enough.
  void tick() {
    appends_.tick();
    reads_.tick();
    log_ends_.tick();
    tenures_.tick();
    subscriptions_.tick();
    trims_.tick();
    members_.tick();
  }
  /// From now on appends and linearizable reads are refused.
  void stop() {
    appends_.stop();
    reads_.stop();
    subscriptions_.stop();
  }
  /// True if no read from disk is under way.
  [[nodiscard]] bool gone() const { return reads_.gone() && subscriptions_.gone(); }

  template <class Visit>
  void for_each_that_awaits_commit(const group::Group& group, Visit&& visit) {
    if (group.has_waiters) waiting_.of(group).for_each_that_awaits_commit(visit);
  }
  [[nodiscard]] const WaitingClients& waiting() const { return waiting_; }
  /// For the clients in this process.
  [[nodiscard]] AppendRequests& appends() { return appends_; }
  [[nodiscard]] LogEndRequests& log_ends() { return log_ends_; }
  [[nodiscard]] MemberRequests& members() { return members_; }
  [[nodiscard]] ReadRequests& reads() { return reads_; }
  [[nodiscard]] Subscriptions& subscriptions() { return subscriptions_; }

  /// Bytes in use by connections, for status.
  std::uint64_t connections_memory_bytes = 0;

 private:
  using Taken = net::Connection::Taken;

  Taken on_log_end(ClientSession& from, const FrameView& frame);
  Taken on_status(ClientSession& from, const FrameView& frame);
  Taken tell_placement(ClientSession& to, const wire::ClientStatus& request);
  Taken tell_figures(ClientSession& to, std::uint64_t request_id);
  [[nodiscard]] std::uint8_t disk_percent() const;

  Options options_;
  group::Groups& groups_;
  storage::GroupCommit& commit_;
  const ClusterView& cluster_;
  RequestEvents& events_;
  WaitingClients waiting_;
  AppendRequests appends_;
  ReadRequests reads_;
  Subscriptions subscriptions_;
  TrimRequests trims_;
  LogEndRequests log_ends_;
  Tenures tenures_;
  Owners owners_;
  MemberRequests members_;
  TransferRequests transfers_;
};

}  // namespace sluice::serving
