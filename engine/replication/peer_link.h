// Sends one shard of a peer (lane.h) the votes and entries that are due for it, and hears its
// answers.
//
// Each of two nodes dials the other: requests go out on the connection that their sender dialled,
// and the answers come back on it (peer_requests.h has the other side).
//
// Pull, not push: a frame is made when the socket can take it, from what Raft says is due then. So
// nothing queues here for a slow follower; it is behind, and its window says so.
//
// Invariants:
// 1. A group waits here (in `wanted_` or `blocked_`, or as `passed_over_`) exactly while the link's
//    bit in Group::links_wanted is set. So it waits once, however often want() is called.
// 2. No group keeps another from the frame for ever (S25): make_frame().
// 3. Raft hears of each request that joins the frame, at once: add_request().
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "engine/group/group.h"
#include "engine/io/io.h"
#include "engine/net/connection.h"
#include "engine/replication/catch_up_reader.h"
#include "engine/replication/notice_pace.h"
#include "engine/replication/peer_dialer.h"
#include "engine/storage/group_commit.h"
#include "wire/messages_generated.h"
#include "wire/ring.h"

namespace sluice::replication {

class PeerLink : private PeerDialer::Events,
                 private CatchUpReader::Events,
                 private net::Connection::Owner {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    virtual void on_link_up(NodeId peer, Lane lane) = 0;
    virtual void on_link_down(NodeId peer, Lane lane) = 0;
    /// Answers of the peer. False: nonsense.
    virtual bool on_replies(NodeId peer, Lane lane, const wire::PeerMessages& messages) = 0;
    /// The peer belongs elsewhere, or thinks that we do. For people; the link goes on trying.
    virtual void on_link_refused(NodeId peer, const std::string& why) = 0;
    /// See PeerDialer::Events::on_nobody_listens().
    virtual void on_peer_gone(NodeId /*peer*/, Lane) {}
    /// The group was at rest, and needs ticks again.
    virtual void on_woken(group::Group& group) = 0;
    /// See PeerDialer::Events.
    virtual void on_released(NodeId peer, Lane lane, std::span<const std::uint8_t> groups) = 0;
    virtual void on_declared_lost(NodeId /*peer*/) {}
    /// What the log on disk says is not what was written (S28): the node must stop.
    virtual void on_log_damaged(const std::string& what) = 0;
  };

  struct Options {
    NodeId peer;
    Lane lane{};
    bool is_first = true;                // of the links to this peer
    std::uint64_t bit = 0;               // of the peer in Group::links_wanted
    std::vector<std::string> addresses;  // "host:port"; dialled in turn
    Introduction self;
    std::function<FoundingWord()> founding = {};  // of this shard, for each hello
    std::uint32_t batch_bytes_max = 0;
    std::uint64_t silence_ns_max = 0;  // a request unanswered for so long: the link is dead (S42)
    std::uint64_t beat_ns = 0;         // when so long nothing was sent, a frame says that we live
    std::uint64_t requeue_ns = 0;  // so late may the heartbeat of a group be that waits for a read
    group::BatchLimit* limit = nullptr;  // see PeerDialer
  };

  PeerLink(io::Io& io, Options options, storage::GroupCommit& commit, PeerDirectories& directories,
           Events& events);

  /// Dials, redials, finds dead connections. Once per tick.
  void tick();

  /// Something may have to be sent for this group.
  void want(group::Group& group);
  /// The same for a heartbeat or the commit index, which may wait for entries (notice_pace.h).
  void want_notice(group::Group& group);
  void queue_vote_request(GroupId group, const raft::VoteRequest& request);
  void queue_control(GroupId group, const raft::Control& control);
  /// Queues a frame of another kind than Raft's. `rest` follows the envelope, and is padded. False:
  /// the link is down, or too many bytes wait.
  bool queue_frame(FrameKind kind, const flatbuffers::FlatBufferBuilder& envelope,
                   std::span<const std::byte> rest);

  /// See Groups::mark_leaving().
  void let_groups_go();

  /// Sends what is due, if the socket takes it.
  void pump();

  [[nodiscard]] NodeId peer() const { return options_.peer; }
  [[nodiscard]] Lane lane() const { return options_.lane; }
  /// True for one link to each peer. That of shard 0 leads to the peer's shard 0.
  [[nodiscard]] bool is_first() const { return options_.is_first; }
  [[nodiscard]] bool leads_to(NodeId node, GroupId group) const {
    return node == options_.peer && options_.lane.carries(group);
  }
  /// See PeerDialer.
  [[nodiscard]] std::uint32_t other_shards() const { return dialer_.other_shards(); }
  [[nodiscard]] std::uint64_t bit() const { return options_.bit; }
  /// See PeerDialer, for these three.
  void set_addresses(std::vector<std::string> listed, const std::vector<std::string>& unlisted) {
    dialer_.set_addresses(std::move(listed), unlisted);
  }
  [[nodiscard]] const std::string& address() const { return dialer_.address(); }
  [[nodiscard]] bool is_unlisted() const { return dialer_.is_unlisted(); }
  /// While up(): what the peer said of the cluster's beginning.
  [[nodiscard]] FoundingWord heard() const { return dialer_.heard(); }
  [[nodiscard]] std::optional<Retention> retention() const { return dialer_.retention(); }
  [[nodiscard]] std::uint32_t groups_max() const { return dialer_.groups_max(); }
  /// Closes the connection, and says hello anew.
  void dial_anew() {
    if (connection_) connection_->close();
  }
  /// While it is not up(): why one of the two nodes refuses the other. For people. Empty: it does
  /// not, or they have not met.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  /// The peer took this node's hello, and the connection lives.
  [[nodiscard]] bool up() const { return connection_ && !connection_->closing(); }
  /// True if the peer's last answer said that somebody reads the groups that it follows.
  [[nodiscard]] bool has_readers() const { return pace_.has_readers(); }
  /// The peer is connected, and nothing that was sent waits for its answer longer than this. Every
  /// heartbeat interval something is sent.
  [[nodiscard]] bool answers_within(std::uint64_t ns) const {
    return up() && (unanswered_since_ns_ == 0 || io_.now_ns() - unanswered_since_ns_ < ns);
  }
  /// nullptr: there is none. Its hello may still be under way.
  [[nodiscard]] net::Connection* connection() {
    return connection_ ? connection_.get() : dialer_.connection();
  }

  /// Ends for good. Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const;

 private:
  /// Why nothing more of a group joins the frame.
  enum class Gathered : std::uint8_t {
    kDone,     // the follower needs nothing more of it now
    kReading,  // its next batch is being read: CatchUpReader says when it is there
    kBlocked,  // its next batch is on disk, and another read or send has to end first
    kFull,     // its next batch does not fit
    kMore,     // between two requests of one group: Raft may have another
  };
  /// A batch to send, where it lies: in the tail, or in a window of the reader.
  struct Slice {
    std::span<const std::byte> bytes;
    ChunkSeq tail_seq;                    // of its chunk, if it is in the tail
    std::uint32_t* references = nullptr;  // of the window; nullptr: it is in the tail
  };
  /// A frame on its way, told by the last batch in it (StageTimes::follower_ns).
  struct Probe {
    group::Group* group = nullptr;
    Index last_index;
    std::uint64_t queued_ns = 0;
  };

  void on_dialled(std::unique_ptr<net::Connection> connection) override;
  void on_refused(const std::string& why) override;
  void on_nobody_listens() override { events_.on_peer_gone(options_.peer, options_.lane); }
  void on_released(std::span<const std::uint8_t> groups) override {
    events_.on_released(options_.peer, options_.lane, groups);
  }
  void on_declared_lost() override { events_.on_declared_lost(options_.peer); }
  void on_catch_up_due() override;
  void on_trimmed(group::Group& group) override;
  void on_read_postponed(group::Group& group) override { events_.on_woken(group); }
  void on_log_damaged(const std::string& what) override { events_.on_log_damaged(what); }
  net::Connection::Taken on_frame(net::Connection& connection, const FrameView& frame) override;
  void on_sent(net::Connection&) override { pump(); }
  void on_closing(net::Connection& connection) override;

  void note_acknowledged();

  [[nodiscard]] bool waits_for_entries() const;
  void make_frame();
  void requeue_blocked();
  void gather_waiting();
  Gathered gather(group::Group& group, bool may_read);
  Gathered gather_batches(group::Group& group, const raft::AppendPlan& plan, bool may_read);
  [[nodiscard]] Slice slice_of(const group::Group& group, std::size_t position);
  void add_empty(group::Group& group, const raft::AppendPlan& plan);
  void add_heartbeat(group::Group& group);
  void add_heartbeats();
  void add_request(group::Group& group, const raft::AppendRequest& request, Index last,
                   std::size_t batch_bytes);
  void stage_frame();
  void stage_queued();
  void stage_messages();
  /// In frames of its own. Returns their size in bytes.
  std::size_t stage_log_start(const group::Group& group);
  std::size_t stage_log_start(const group::Group& group, const segments::TrimPoint& start,
                              std::span<const std::byte> remembered);

  io::Io& io_;
  Options options_;
  storage::GroupCommit& commit_;
  Events& events_;

  CatchUpReader reader_;  // outlives the connection, which counts what it sends from its windows
  PeerDialer dialer_;
  std::unique_ptr<net::Connection> connection_;  // from dialer_: its hello was accepted
  std::string refusal_;
  std::uint64_t unanswered_since_ns_ = 0;  // 0: nothing is
  std::uint64_t sent_ns_ = 0;              // when the last frame was made
  std::uint64_t requeued_ns_ = 0;          // when `blocked_` last joined the queue
  NoticePace pace_{std::min(options_.beat_ns, options_.requeue_ns)};
  bool is_urgent_ = false;  // more than notices may be due
  bool beat_due_ = false;
  bool is_new_ = false;  // the connection has carried no AppendRequest yet
  bool stopping_ = false;

  Ring<group::Group*> wanted_;           // the queue
  Ring<group::Group*> blocked_;          // they wait for the reader: requeue_blocked()
  group::Group* passed_over_ = nullptr;  // its batch did not fit into the last frame
  std::vector<wire::VoteRequest> vote_requests_;
  std::vector<wire::Control> controls_;
  std::vector<std::byte> queued_frames_;
  bool heartbeats_may_be_due_ = false;

  /// The frame that is being made.
  struct Frame {
    std::vector<wire::AppendRequest> requests;
    std::vector<Slice> slices;  // the batches of all requests, in their order
    std::size_t batch_bytes = 0;
    std::size_t log_start_bytes = 0;  // in frames of their own, before this one
    Probe last;                       // queued_ns is not set yet
  } frame_;
  flatbuffers::FlatBufferBuilder envelope_;
  Ring<Probe> probes_;  // oldest first; at most kProbesMax, further frames are not timed
};

}  // namespace sluice::replication
