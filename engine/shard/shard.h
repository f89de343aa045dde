// One core of a node: its groups, its stream of segments, its sockets, its loop.
//
// engine/ARCHITECTURE.md describes one round of the loop. Nothing here blocks but Io::run_once().
// Shards talk to each other through their mailboxes and the counters in NodeFacts.
//
// This class owns the parts of a shard and wires them together. A part calls the parts that it was
// given directly. It reports everything else to this class, which passes it on.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "engine/group/groups.h"
#include "engine/group/recover.h"
#include "engine/io/io.h"
#include "engine/replication/backlogs.h"
#include "engine/replication/peer_directories.h"
#include "engine/replication/peer_link.h"
#include "engine/replication/peer_requests.h"
#include "engine/serving/client_requests.h"
#include "engine/serving/local_clients.h"
#include "engine/shard/cluster/duties.h"
#include "engine/shard/cluster/group_maker.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/mailbox.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"
#include "engine/shard/common/tick_pace.h"
#include "engine/shard/cursor.h"
#include "engine/shard/inbound/connections.h"
#include "engine/shard/inbound/hellos.h"
#include "engine/shard/meter.h"
#include "engine/shard/name_desk.h"
#include "engine/state/states.h"
#include "engine/storage/run_mark.h"
#include "engine/upkeep/cleaner.h"
#include "engine/upkeep/evictor.h"
#include "engine/upkeep/expiry.h"
#include "engine/upkeep/upkeep.h"

namespace sluice::shard {

class Shard : private storage::GroupCommit::Events,
              private replication::PeerLink::Events,
              private replication::PeerRequests::Events,
              private serving::RequestEvents,
              private Members::Events,
              private Duties::Events,
              private Cursor::Events,
              private Connections::Events {
 public:
  using Options = ShardOptions;

  /// Recovers (blocks), and writes the first chunk of a new segment, so that where the old stream
  /// ended is decided before this node says a word.
  /// Errors  one line for people.
  [[nodiscard]] static std::expected<std::unique_ptr<Shard>, std::string> open(io::Io& io,
                                                                               Options options);
  ~Shard() override;

  /// Where other threads reach it. Valid for the shard's life.
  [[nodiscard]] Mailbox& mailbox() { return *mailbox_; }
  /// To be rung beyond the shard's life.
  [[nodiscard]] std::shared_ptr<Mailbox> share_mailbox() { return mailbox_; }

  /// Runs until asked to stop, or until a failure; then everything in flight is awaited.
  void run();

  /// One round of the loop, for those who drive several shards from one thread.
  void step();
  [[nodiscard]] bool stopped() const { return stopped_; }

  // For those who check it between two steps, from its own thread.
  [[nodiscard]] const group::Groups& groups() const { return groups_; }
  [[nodiscard]] storage::GroupCommit& commit() { return commit_; }
  [[nodiscard]] std::span<const std::unique_ptr<Inbound>> inbounds() const {
    return connections_.all();
  }

  /// It votes, or may (Founding).
  [[nodiscard]] bool takes_part() const { return members_.takes_part(); }

  [[nodiscard]] FeatureState features() const { return members_.features(); }

  /// Its logs may lack entries that it acknowledged (storage::RunMark).
  [[nodiscard]] bool unproven() const { return run_mark_->unproven(); }
  /// Its stream has lost its end, and it has not caught up since (storage/lost_end.h).
  [[nodiscard]] bool rejoins() const { return upkeep_.rejoins(); }
  [[nodiscard]] const NodeAdmission& admission() const { return options_.node->admission; }
  [[nodiscard]] serving::Leases& leases() const { return *options_.node->leases; }

 private:
  Shard(io::Io& io, Options options, const group::Recovered& recovered,
        std::unique_ptr<storage::RunMark> run_mark);

  // The start (shard_open.cc).
  [[nodiscard]] state::Context state_context();
  [[nodiscard]] upkeep::Context upkeep_context();
  void make_groups(group::Recovered recovered);
  [[nodiscard]] std::string void_logs(std::span<const GroupId> broken);
  [[nodiscard]] std::string write_first_chunk();
  [[nodiscard]] std::string run_start();
  [[nodiscard]] std::string open_again();
  [[nodiscard]] std::string rewrite_tail(Epoch from);
  void start();

  // One round.
  void settle();
  void resume_stalled();
  void visit_groups();
  void allow_early_visits();
  [[nodiscard]] bool is_routine(group::Group& group);
  void look_after(group::Group& group);

  // The time.
  void on_timer(std::int32_t) {}  // it only causes a round
  void keep_time();
  [[nodiscard]] bool ticks_may_be_late() const;
  [[nodiscard]] bool ticks_may_be_rare() const;
  void on_tick(std::uint64_t passed);
  void watch_disk(std::uint64_t passed_ticks);
  void show_life_to_clients(std::uint64_t now_ns);
  [[nodiscard]] bool tick(group::Group& group, std::uint64_t passed_ticks);
  void look_at_load();
  void report_leader(group::Group& group);
  void report_election(const group::Group& group);
  void report_states(std::uint64_t now_ns);

  // The archive (shard_archive.cc).
  void tend_archive(std::uint64_t now_ns);
  void report_missing_archive(bool is_missing, std::uint64_t now_ns);

  // Groups that nobody uses (shard_idle.cc).
  void start_idle();
  [[nodiscard]] bool is_in_service(const group::Group& group) override;
  [[nodiscard]] bool needs_leader(group::Group& group) override;
  void look_at_idle(group::Group& group) override;
  void on_idle(group::Group& group) override { client_requests_.on_idle(group); }

  // What the duties about the cluster need.
  void forget_groups() override;
  void make_copy(GroupId id) override;
  [[nodiscard]] bool still_uses(GroupId id) const override { return states_.still_uses(id); }
  void for_each_peer(const std::function<void(replication::PeerSession&)>& visit) override;
  void close_connections_of(NodeId node) override { connections_.close_those_of(node); }
  void tell_members() override { hellos_.tell_members(connections_); }
  void tell_identity() override { hellos_.tell_identity(connections_); }
  void tell_claim() override { hellos_.tell_claim(connections_); }
  void tell_certificate(std::uint64_t end_s) override {
    Hellos::tell_certificate(connections_, end_s);
  }
  void on_report(GroupId id) override { local_clients_.on_report(id); }

  // After a loss of nodes (shard_recovery.cc).
  StepAnswer on_recovery_step(const wire::ClientMembers& request) override;
  [[nodiscard]] StepAnswer refuse_lost(const std::vector<NodeId>& nodes);
  [[nodiscard]] StepAnswer force_voter(const wire::ClientMembers& request);

  // The end.
  void on_wake(std::int32_t result);
  void read_port_mail(const Mailbox::Mail& mail);
  void begin_stop();
  [[nodiscard]] bool may_end() const;
  void take_leave();
  void end();
  void fail(const std::string& why) override;

  // Events of the parts.
  void on_chunks_stable(ChunkSeq seq) override;
  void on_commit_failed(const std::string& why) override { fail(why); }
  void on_chunk_closed(const segments::ChunkWrite& chunk) override {
    upkeep_.on_chunk_closed(chunk);
  }
  void on_link_up(NodeId peer, replication::Lane lane) override;
  void on_link_down(NodeId peer, replication::Lane lane) override;
  bool on_replies(NodeId peer, replication::Lane lane, const wire::PeerMessages& messages) override;
  void on_link_refused(NodeId peer, const std::string& why) override;
  void on_peer_gone(NodeId peer, replication::Lane lane) override;
  void on_woken(group::Group& group) override { groups_.note_awake(group); }
  void on_released(NodeId peer, replication::Lane lane,
                   std::span<const std::uint8_t> groups) override {
    duties_.on_released(peer, lane, groups);
  }
  void on_declared_lost(NodeId peer) override;
  void on_log_damaged(const std::string& what) override { fail(what); }
  void on_truncated(group::Group& group, Index from) override;
  [[nodiscard]] replication::PeerSession* session_of(NodeId peer, GroupId group) override;
  void on_clock(NodeId peer, std::uint64_t wall_ns) override { duties_.on_clock(peer, wall_ns); }
  serving::ClientSession* find(const serving::ClientRef& ref) override;
  void on_local_result(const serving::ClientRef& client, const wire::AppendResult& result) override;
  void on_local_log_end(const serving::ClientRef& client, std::uint64_t request_id,
                        const serving::LogEnd& end) override;
  void on_given_away(const group::Group& group) override {
    duties_.leadership().on_given_away(group);
  }
  void on_wish_committed(const group::Group& group) override {
    duties_.orders().report_wish(group);
  }
  std::string on_upgrade_asked() override { return duties_.upgrade().begin(); }
  void on_name_request(names::Request request, std::function<void(names::Answer)> reply) override {
    names_.ask(std::move(request), std::move(reply));
  }
  void on_window_read() override { resume_ = true; }
  void on_founded() override { resume_ = true; }
  void on_members() override { duties_.on_members(); }
  void on_left(NodeId node) override {
    close_connections_of(node);
    cursor_.forget(node);
  }
  void on_peer_silent(const replication::PeerSession& session) override;
  void on_room() override { resume_ = true; }
  net::Connection::Taken on_other_frame(replication::PeerSession& from,
                                        const FrameView& frame) override {
    using Taken = net::Connection::Taken;
    if (frame.kind != FrameKind::kPeerRepair) return states_.on_frame(from, frame);
    return upkeep_.on_frame(from.peer, from.lane, frame) ? Taken::kYes : Taken::kClose;
  }
  net::Connection::Taken on_fetch(serving::ClientSession& from, const FrameView& frame) override {
    return states_.on_fetch(from, frame);
  }
  void on_base_read(const serving::ClientRef& client, std::uint64_t id,
                    const LocalRead& what) override {
    states_.read_base(client, id, what);
  }
  void on_base_answer(const serving::ClientRef& client, std::uint64_t id,
                      LocalReadOutcome&& outcome) override {
    local_clients_.answer(client, id, std::move(outcome));
  }

  io::Io& io_;
  Options options_;
  std::unique_ptr<storage::RunMark> run_mark_;
  std::shared_ptr<Mailbox> mailbox_;
  storage::GroupCommit commit_;
  group::Groups groups_;
  GroupMaker group_maker_;
  Reporter reporter_;
  replication::PeerDirectories peer_directories_;
  Members members_;
  upkeep::Cleaner cleaner_;
  replication::PeerRequests peer_requests_;
  serving::ClientRequests client_requests_;
  serving::LocalClients local_clients_;
  upkeep::Upkeep upkeep_;
  Duties duties_;
  upkeep::Expiry expiry_;
  upkeep::Evictor evictor_{duties_.clock(), groups_};
  std::unique_ptr<Gate> gate_;  // nullptr: nothing is checked
  Hellos hellos_;
  Connections connections_;
  Backlogs backlogs_;
  Cursor cursor_;
  NameDesk names_{io_, options_, members_, groups_, reporter_};
  state::States states_{state_context()};
  Meter meter_{{io_, options_, commit_, groups_, members_, client_requests_, connections_, upkeep_,
                hellos_, duties_.admission(), reporter_, duties_.certificates(),
                duties_.slow_disk(), duties_.clock(), duties_.disk_pace(), states_,
                duties_.auto_membership(), duties_.fitness()}};

  io::Completion tick_{io::Completion::bind<&Shard::on_timer>(this)};
  io::Completion wake_{io::Completion::bind<&Shard::on_wake>(this)};
  TickPace tick_pace_;
  std::uint64_t readers_until_ns_ = 0;  // until then, the groups that it follows count as read
  std::uint64_t next_expiry_ns_ = 0;
  std::uint64_t next_ticket_ns_ = 0;
  std::uint64_t next_signs_ns_ = 0;    // of life, to clients
  bool disk_moved_ = false;            // it was not overdue at some tick since report_states()
  bool disk_was_full_ = false;         // at the last tick
  std::uint64_t batches_at_tick_ = 0;  // LogCounters::batches_appended at the last tick
  std::uint64_t claims_seen_ = 0;      // Claims::revision() at the last tick
  bool crowded_ = false;               // see raft::Conditions
  bool local_first_ = false;           // local_clients_ goes before the sockets' clients
  bool resume_ = false;                // something changed that stalled connections wait for
  bool leader_known_ = false;          // likewise: who leads a group that was handed over
  std::uint32_t opens_refused_ = 0;    // during the start
  bool started_ = false;
  bool stopping_ = false;
  bool stopped_ = false;
  bool failed_ = false;
  std::uint64_t stop_deadline_ns_ = 0;
};

}  // namespace sluice::shard
