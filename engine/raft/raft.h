// Raft for one group, as a pure state machine: facts in, decisions out. No IO, clock, thread,
// randomness (but a seeded generator), logging; no bytes of entries.
//
// Source: D. Ongaro, "Consensus: Bridging Theory and Practice" (2014) and the Raft paper (2014);
// sections are named where a rule is applied.
//
// How it is driven, by one thread:
//   - step(), tick(), propose(), on_durable(), on_hard_state_durable(), on_link_*() report facts.
//   - After any of them the caller drains outbox(): writes the hard state if it changed, writes the
//     no-op if one is due, sends the messages.
//   - For each follower, as often as its link can take more, the caller pulls plan_append().
//
// Durability. Nothing that depends on term, vote or entries leaves before these are durable:
//   - a vote is granted to others, and counted by the candidate itself, only after
//     on_hard_state_durable() named it. Without that a node that crashes votes twice in a term and
//     two leaders overwrite each other's acknowledged entries.
//   - a follower's AppendReply names only entries that on_durable() named *and* that were verified
//     against the log of the leader of the current term, and leaves only when that term is durable.
//   - the leader counts itself only for what on_durable() named (Raft dissertation §10.2.1).
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "engine/raft/byte_ledger.h"
#include "engine/raft/conditions.h"
#include "engine/raft/dormancy.h"
#include "engine/raft/eligibility.h"
#include "engine/raft/log_view.h"
#include "engine/raft/messages.h"
#include "engine/raft/patience.h"
#include "engine/raft/progress.h"
#include "engine/raft/random.h"
#include "engine/raft/read_index.h"
#include "engine/raft/rest.h"
#include "engine/raft/transfer.h"
#include "wire/ids.h"
#include "wire/prefetch.h"
#include "wire/result.h"

namespace sluice::raft {

struct Options {
  NodeId self;
  /// Who founded the group: its voters until the log says otherwise. 1 to 7, no duplicates.
  std::vector<NodeId> voters;
  /// The configurations that the log says, by index, and before them the one that was in force
  /// where it begins, if that is not the founders'.
  std::vector<ConfigurationAt> configurations = {};
  /// The log may lack entries that this node acknowledged. Terms and votes are not lost. See
  /// Raft::unproven().
  bool unproven = false;
  /// The disk has lost an unknown part of the log, and perhaps the newest term and vote. See
  /// Raft::abstains().
  bool lost = false;
  /// Without a word from a leader for a random number of ticks in [min, 2 * min) an election
  /// starts.
  std::uint32_t election_timeout_ticks_min = 50;
  std::uint32_t heartbeat_ticks = 5;  // must be < election_timeout_ticks_min / 2
  /// Window per follower: what is sent and not yet acknowledged (Raft dissertation §10.2.1).
  std::uint32_t inflight_requests_max = 256;
  std::uint64_t inflight_bytes_max = 8u << 20;
  /// A leader takes no proposal while so many bytes of its log are uncommitted (S52).
  std::uint64_t uncommitted_bytes_max = 64u << 20;
  std::uint64_t random_seed = 1;
  std::optional<Wish> wish = {};  // of the founders
  Demand demand = {};             // likewise
  /// The node neither votes nor campaigns until the end of its log reaches this term and index. It
  /// may have dropped an earlier copy, whose entries an old configuration still counts on.
  std::pair<Term, Index> floor = {};
  /// Entries that only on_written() has named may be gone. The node is unproven, unless its log
  /// demands the disk.
  bool lost_power = false;
};

/// What must be done. Appended to by Raft, emptied by its caller; keeps its capacity.
struct Outbox {
  struct Vote {
    NodeId to;
    VoteRequest request;
  };
  struct VoteAnswer {
    NodeId to;
    VoteReply reply;
  };
  struct AppendAnswer {
    NodeId to;
    AppendReply reply;
  };
  struct ControlMessage {
    NodeId to;
    Control control;
  };
  std::vector<Vote> vote_requests;
  std::vector<VoteAnswer> vote_replies;
  std::vector<AppendAnswer> append_replies;
  std::vector<ControlMessage> controls;
  /// Write hard_state() to stable storage and report it by on_hard_state_durable().
  bool hard_state_changed = false;
  /// Other nodes than before take part: see Raft::configuration(). Report on_link_up() for those of
  /// `new_members` to which there is a connection already.
  bool members_changed = false;
  std::vector<NodeId> new_members;
  void clear();
  [[nodiscard]] bool empty() const {
    return append_replies.empty() && controls.empty() && vote_requests.empty() &&
           vote_replies.empty() && !hard_state_changed && !members_changed && new_members.empty();
  }
};

/// What to send next to one follower. The caller takes batches from `next_index` on, as many as it
/// likes up to bytes_max and at least one if last_index >= next_index, and reports what it sent.
struct AppendPlan {
  AppendRequest request{};
  Index next_index{};  // of the first entry to send: request.prev_index + 1
  Index last_index;    // of the leader's log; < next_index: an empty request (heartbeat, probe)
  std::uint64_t bytes_max = 0;
  /// The follower's next entries are gone here. Send a LogStart with term, prev_index and prev_term
  /// of `request` instead, and report it by on_start_sent().
  bool log_start = false;
};

/// What to do with the batches of an AppendRequest.
struct AppendDecision {
  bool accepted = false;
  /// Entries from here on contradict the leader and must be dropped before anything is written.
  std::optional<Index> truncate_from{};
  /// batches[first_new ...] are new and must be written in order; those before are already here.
  std::size_t first_new = 0;
};

struct Proposal {
  Term term;
  Index first_index;
};

class Raft {
 public:
  /// `hard_state` and `log` are what recovery found durable: everything in them counts as such.
  /// A log whose last term is above the hard state's raises it (entries and hard state are written
  /// separately, and a crash may fall between); the outbox is to be drained after construction too.
  Raft(Options options, HardState hard_state, LogView log);

  // --- facts ---------------------------------------------------------------------------------

  /// One tick of the clock. Elections, heartbeats, check-quorum.
  void tick();

  void step(NodeId from, const VoteRequest& request);
  void step(NodeId from, const VoteReply& reply);
  void step(NodeId from, const AppendReply& reply);

  /// A leader's AppendEntries. On acceptance Raft's view of the log already holds the new batches;
  /// the caller must write them (or stop). `batches` are contiguous, checked by the caller:
  /// batches[0].first_index == request.prev_index + 1, each next one follows, terms do not decrease
  /// and none exceeds request.term.
  [[nodiscard]] AppendDecision step(NodeId from, const AppendRequest& request,
                                    std::span<const BatchInfo> batches);

  /// A leader's AppendEntries whose entries this node has no room for: it heard from the leader, so
  /// it does not run for election, and it takes and acknowledges nothing. No answer either (but to
  /// a leader of the past): one that said how far this log goes would be the answer to a probe,
  /// upon which the leader sends what follows the entries that were dropped, is refused, and probes
  /// again, as fast as the network goes, until there is room (S36). The leader learns by its next
  /// heartbeat how things stand.
  void hear(NodeId from, const AppendRequest& request);

  /// The leader's log begins behind what this node needs next. True: this log was replaced by an
  /// empty one that begins there. The caller writes down that beginning, which voids every batch
  /// that it wrote before, and reports it by on_durable(prev_index, prev_term).
  /// False: nothing changes here. Either this log reaches to that place and agrees with it, or the
  /// leader has to ask again.
  [[nodiscard]] bool step(NodeId from, const LogStart& start);

  void step(NodeId from, const Control& control);

  /// Leader only: takes the next `entry_count` indexes. The caller writes the sealed batch.
  /// Errors  kNotLeader; kOverloaded: bound on uncommitted bytes reached, or this term's no-op has
  ///         not been proposed yet.
  [[nodiscard]] Result<Proposal> propose(std::uint32_t entry_count, std::uint64_t size_bytes);

  /// True from winning an election until propose_noop(). Nothing else can be proposed before.
  [[nodiscard]] bool noop_due() const;
  /// The first entry of a leader's term (Raft §8): without it entries of older terms could not be
  /// committed until a client happens to write.
  [[nodiscard]] Proposal propose_noop(std::uint64_t size_bytes);

  /// Everything of this node's log up to `index` is on stable storage, if `term` still stands
  /// there. Otherwise the entry was overwritten while the write was in flight, and the fact says
  /// nothing about what stands there now (S6). Facts come in the order of the writes: a batch is
  /// reported only when everything that was handed out before it is on stable storage too.
  void on_durable(Index index, Term term);
  /// The same for entries in the memory of the operating system, under a weak fsync policy. False:
  /// this group needs the disk, so sync them, and call on_durable(). After true, do not call it for
  /// earlier writes any more.
  [[nodiscard]] bool on_written(Index index, Term term);
  /// Likewise in the order of the writes; a newer state may stand for those before it.
  void on_hard_state_durable(const HardState& state);

  /// They hold until the next call.
  void on_conditions(const Conditions& conditions) {
    const bool was_full = std::exchange(conditions_, conditions).disk_full;
    if (conditions.storage_blocked && role_ == Role::kLeader) end_leaders_rest();
    if (rest_.resting()) stalled_ticks_ = 0;
    if (conditions.disk_full != was_full) on_room_changed();
  }
  /// Only this node proposes, and without a pause. While that lasts, its next entries or the next
  /// tick carry the commit index to followers with state machines too.
  void on_own_stream(bool flows) { own_stream_ = flows; }

  /// For a node that started with Options::lost: since then, every other member has named its term,
  /// and none is above `bound`. Until this call the node takes no message.
  ///
  /// A candidate stores its term before it asks for votes, and so does a leader's majority. So this
  /// node has neither voted nor followed in a higher term. It may have voted in this one.
  void on_term_bound(Term bound);
  /// The stored state may be an old copy. From now on this node behaves as after a start with
  /// Options::lost. Without `abstain` it votes again after on_term_bound(), as an unproven node.
  void doubt(bool abstain);
  [[nodiscard]] bool awaits_term_bound() const { return term_lost_; }
  /// What the node knows of the cluster while its stored state may be old; nullptr: it is not in
  /// doubt. `was_placed`: the voters of this group need not be those of the cluster.
  void on_suspicion(const std::shared_ptr<const Suspicion>& suspicion, bool was_placed) {
    if (suspicion_ != suspicion) suspicion_ = suspicion;
    was_placed_ = was_placed;
  }

  /// The bytes of the batch that begins at `first` are damaged here, and may still be repaired. 0:
  /// there is no such batch. This node acknowledges nothing more from there on.
  void on_hole(Index first);

  /// A connection to `peer` was made or lost: what was in flight on it is gone.
  void on_link_up(NodeId peer);
  void on_link_down(NodeId peer);
  /// The process of `node` has ended, as far as the caller can tell. If it led, this node campaigns
  /// without waiting for the election time-out (succession.cc).
  void on_node_gone(NodeId node);

  /// Everything below `first` may be forgotten. Precondition: first <= commit_index + 1.
  void trim_to(Index first);

  /// With a `wish` there is always a new entry. Without one, the wish stays.
  /// Leader only: changes who takes part, or `revision` alone. The caller appends
  /// configuration_due() as an entry, now and perhaps once more, when the joint configuration is
  /// committed. The change is done when configuration() is what was asked for and committed. A
  /// leader that is no voter any more steps down then. Errors  kNotLeader. kInvalidRequest: see
  /// is_valid(), or `revision` is lower than that of the
  ///         configuration in force. kOverloaded: another change or a transfer
  ///         is under way, or no entry of this term is committed.
  [[nodiscard]] Result<void> change_members(std::vector<NodeId> voters,
                                            std::vector<NodeId> learners,
                                            std::uint64_t revision = 0,
                                            std::optional<Wish> wish = {});
  /// Leader only: a change of the configuration that keeps its members. Errors as above.
  [[nodiscard]] Result<void> change_demand(Demand demand, std::uint64_t revision);
  /// The configuration that a leader has to append next, in a batch of one entry. nullptr: none.
  [[nodiscard]] const Configuration* configuration_due() const {
    // Not while the leadership is handed over: the successor goes on, or this leader later.
    const bool may_propose = role_ == Role::kLeader && !noop_due_ && !transfer_.under_way();
    return may_propose && configuration_due_ ? &*configuration_due_ : nullptr;
  }
  /// Precondition: configuration_due(). It is in force from this entry on.
  [[nodiscard]] Proposal propose_configuration(std::uint64_t size_bytes);

  /// Replaces Options::inflight_bytes_max.
  void set_inflight_bytes_max(std::uint64_t bytes);

  /// From now on this node sends its followers to rest when nothing happens. The caller watches the
  /// connections then: see on_node_silent().
  void allow_rest() { rest_.allow(); }
  /// Nothing was heard from `node` for so long, or it closed the connection on which its requests
  /// come. A follower that rests listens for its leader again.
  void on_node_silent(NodeId node, std::uint64_t silent_ticks);
  /// So many of the next ticks may be left out. Ask again after each fact and each tick.
  [[nodiscard]] std::uint32_t ticks_to_skip() const;
  /// True: until the next fact tick() changes nothing, and need not be called.
  [[nodiscard]] bool at_rest() const {
    return rest_.resting() && !read_rounds_.under_way() && !reads_.waits();
  }

  /// If it leads, its next rest needs no calm ticks: only the caller has woken it.
  void rest_early() { rest_.on_proposal(); }

  /// While true, this node does not replace a leader, but rests without one if the other members
  /// agree (dormancy.cc).
  void allow_dormancy(bool allowed);
  /// A request needs a leader. If this node knows none, an election begins without a time-out.
  void need_leader();
  /// At rest without a leader. The whole log is committed.
  [[nodiscard]] bool is_dormant() const { return rest_.resting() && leader_ == kNoNode; }
  /// It has a leader, or needs none, and knows its commits, and would get one with a request.
  [[nodiscard]] bool is_available() const;
  /// True if it has no leader, and only a new connection or a message can change that.
  [[nodiscard]] bool depends_on_others() const;
  /// Frees the buffers that only a group in use needs.
  void shrink_to_fit();

  /// Messages that wait behind other bytes are awaited for so many election time-outs (backlog.cc).
  static constexpr std::uint32_t kBacklogTimeoutsMax = 16;
  /// A frame from `node` is still arriving here.
  void on_arriving_from(NodeId node);
  /// `node` says that a frame from this node is still arriving there.
  void on_arriving_at(NodeId node);
  /// No heartbeat of `node` is on its way any more: its connection ended or fell silent.
  void on_backlog_lost(NodeId node);

  /// Leader only: hands the leadership over (dissertation §3.10). From now on nothing is proposed;
  /// when `to` holds the whole log, it is told to campaign at once. If it declines, or if this node
  /// still leads after transfer_ticks_max(), this node takes proposals again.
  /// Errors  kNotLeader. kInvalidRequest: `to` is this node, or no voter. kOverloaded: `to` does
  ///         not follow closely now, another transfer is under way, or the no-op is due.
  [[nodiscard]] Result<void> transfer_leadership(NodeId to);

  /// This node is about to stop: it declines every leadership that is handed to it. It still votes,
  /// and still campaigns when it hears no leader.
  void decline_leadership() { transfer_.decline_all(); }

  /// This node was removed, and gets no more ticks. It gives up a leadership that it still believes
  /// to have, and waits for no successor.
  void retire();
  /// This copy is about to be dropped. It takes no more entries, and gives no more votes.
  void freeze();
  [[nodiscard]] bool is_frozen() const { return frozen_; }
  [[nodiscard]] bool is_below_floor() const {
    return std::pair(log_.last_term(), log_.last_index()) < options_.floor;
  }

  /// Campaigns after half of the shortest time-out if no leader is heard until then: the node that
  /// should lead a new group comes before the others.
  void campaign_first() {
    election_timeout_ =
        std::min<std::uint64_t>(election_timeout_, options_.election_timeout_ticks_min / 2);
    election_elapsed_ = 0;
  }
  /// In term 0, this node campaigns without waiting for the election time-out, as after
  /// on_node_gone(). Call it before each tick: the other nodes may get the group much later.
  void hurry_first_election();

  /// Follower only: asks the leader to hand over to this node. The leader does it if this node has
  /// followed closely for four election time-outs, and says nothing otherwise.
  void ask_leadership();

  /// Asks for a read index: an index at or above all that any node acknowledged before this call
  /// (dissertation §6.4). Whoever has applied the log up to there reads linearizably. Works on
  /// every node that hears a leader. Lost messages are repeated, also to the next leader; without a
  /// majority the answer does not come.
  /// Returns the number of the question: it is answered once reads_answered() has reached it.
  std::uint64_t ask_read_index();

  // --- decisions -----------------------------------------------------------------------------

  [[nodiscard]] Outbox& outbox() { return outbox_; }

  /// The next AppendRequest for `to`, if this node leads and the follower's window has room: new
  /// entries, a heartbeat that is due, a probe, or a commit index the follower has not heard of.
  /// Changes nothing: call on_append_sent() when (and only when) it was handed to the link, before
  /// any other fact. For an empty request last_sent is request.prev_index and size_bytes is 0.
  [[nodiscard]] std::optional<AppendPlan> plan_append(NodeId to) const;
  /// The heartbeat that is due, although plan_append() may have entries: for when these have to be
  /// read first. Without it a follower would take its leader for gone meanwhile, and the leader the
  /// follower. Sent like a plan of plan_append().
  [[nodiscard]] std::optional<AppendPlan> plan_heartbeat(NodeId to) const;
  /// Whether plan_append() has something. Costs less.
  [[nodiscard]] bool append_due(NodeId to) const;
  void on_append_sent(NodeId to, Index last_sent, std::uint64_t size_bytes);
  /// A LogStart for the beginning of this log was handed to the link.
  void on_start_sent(NodeId to);

  // --- state ---------------------------------------------------------------------------------

  [[nodiscard]] Role role() const { return role_; }
  [[nodiscard]] Term term() const { return hard_state_.term; }
  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  /// The newest that is known to be on stable storage; hard_state() once that was reported durable.
  [[nodiscard]] const HardState& durable_hard_state() const { return durable_hard_state_; }
  /// Leader of the current term, kNoNode while none is known.
  [[nodiscard]] NodeId leader() const { return leader_; }
  [[nodiscard]] Index commit_index() const { return commit_index_; }
  [[nodiscard]] Index durable_index() const { return durable_index_; }
  [[nodiscard]] const LogView& log() const { return log_; }
  [[nodiscard]] const Progress* progress(NodeId peer) const;
  /// The configuration in force, and the index of the entry that says it. Committed or not.
  [[nodiscard]] const ConfigurationAt& configuration() const { return configurations_.back(); }
  /// The newest one that is committed: for whoever is told where the log begins.
  [[nodiscard]] const ConfigurationAt& committed_configuration() const {
    return configurations_.front();
  }
  /// Leader only: a node whose disk is full, if entries of clients could not be committed for that
  /// reason: this one, or one of a majority. kNoNode: there is room.
  [[nodiscard]] NodeId full_node() const { return full_node_; }
  /// Leader only: whether a majority has room for entries of clients. kUnknown: it depends on
  /// followers that are not connected, or have acknowledged nothing in this term.
  enum class Room : std::uint8_t { kNo, kUnknown, kYes };
  [[nodiscard]] Room room_of_majority() const;
  /// Follower only: where the leader's log begins, or soon will, if the leader said it because the
  /// disk of this node is full. Everything below may be forgotten here, once it is committed here.
  [[nodiscard]] Index leader_begins_at() const { return leader_begins_at_; }
  /// Smallest match_index over all voters (leader only): below it nobody needs an entry any more.
  [[nodiscard]] Index match_index_min() const;
  [[nodiscard]] Eligibility eligibility() const;
  /// This node's vote proves nothing about entries: it counts only if every voter grants. Ends when
  /// a leader has brought its log up to date.
  [[nodiscard]] bool unproven() const { return unproven_; }
  /// The stricter form, after Options::lost: this node neither votes nor campaigns. If a majority
  /// abstains, the group has no leader, because committed entries may be on none of the disks.
  [[nodiscard]] bool abstains() const { return unproven_ && options_.lost; }
  /// The node stays unproven, and keeps the bound of its term.
  void end_abstention() { options_.lost = false; }
  /// This leader was elected without a majority of voters that kept their logs: entries that were
  /// committed may be lost.
  [[nodiscard]] bool may_have_lost_entries() const {
    return role_ == Role::kLeader && elected_by_all_;
  }
  /// Of ask_read_index(). Every question up to this number has the answer read_index().
  [[nodiscard]] std::uint64_t reads_answered() const { return reads_.answered(); }
  [[nodiscard]] Index read_index() const { return reads_.index(); }
  /// Whom a transfer is under way to; kNoNode: there is none.
  [[nodiscard]] NodeId transfer_to() const {
    return role_ == Role::kLeader ? transfer_.to() : kNoNode;
  }
  /// The age of that transfer.
  [[nodiscard]] std::uint32_t transfer_ticks() const { return transfer_.ticks(); }
  /// Leader only: the follower that would take over soonest. kNoNode: none follows closely.
  [[nodiscard]] NodeId successor() const;
  /// True while nobody can say who leads next: a transfer is under way, or this node has handed
  /// over and has not heard the next leader yet. Ends with an election time-out at the latest.
  /// Proposals that wait meanwhile are spared a search for the leader.
  [[nodiscard]] bool between_leaders() const {
    return role_ == Role::kLeader ? transfer_.under_way() : transfer_.awaits_successor();
  }
  /// True while this node campaigns because the leader asked it to.
  [[nodiscard]] bool takes_over() const {
    return transfer_.polls() || (transfer_.invited() && role_ == Role::kCandidate);
  }
  /// Bytes of batches in the log that are not committed yet (S52).
  [[nodiscard]] std::uint64_t uncommitted_bytes() const { return uncommitted_.total_bytes(); }

  /// Asks for the members that most steps need in each role.
  void prefetch() const { prefetch_range(this, &options_.random_seed); }
  /// Afterwards: asks for the members of its role, and for the memory outside of this object.
  void prefetch_parts() const {
    if (role_ == Role::kLeader) {
      prefetch_range(&heartbeat_elapsed_, &election_elapsed_);
      for (const Peer& peer : peers_) prefetch_object(peer);
      prefetch_line(outbox_.controls.data());
    } else {
      prefetch_range(&election_elapsed_, this + 1);
      prefetch_line(outbox_.append_replies.data());
    }
    uncommitted_.prefetch();
  }

 private:
  friend class Invariants;
  friend class StateFold;  // tests/model

  /// In which set of voters a node stands: bits.
  using Seats = std::uint8_t;
  static constexpr Seats kVoter = 1, kOutgoing = 2;
  /// Bit i: peers_[i]. And this node.
  using NodeSet = std::uint32_t;
  static constexpr NodeSet kSelf = NodeSet{1} << 31;
  /// Voters come first in peers_, and learners need no bit.
  static constexpr NodeSet bit_of(std::size_t peer) { return peer < 31 ? NodeSet{1} << peer : 0; }
  struct Peer {
    NodeId id;
    Progress progress;
    ReadQuestions reads = {};
    Seats seats = 0;
    bool ends_alike = false;           // in this roll call
    std::uint32_t declines_ticks = 0;  // so long it is not asked to take over again
    std::uint64_t abreast_ticks = 0;   // so long it has been close behind
  };
  /// What a follower is to get now.
  enum class Due : std::uint8_t {
    kNothing,
    kEntries,
    kEmpty,  // a heartbeat, a probe, or news of the commit index
    kLogStart,
  };
  struct PendingAnswer {
    NodeId to;
    AppendReply reply;
  };

  // raft.cc: roles and terms
  [[nodiscard]] Peer* find_peer(NodeId id);
  [[nodiscard]] bool is_peer(NodeId id) const;
  /// Requests are judged without the own configuration, which may be older than the sender's
  /// (§4.1).
  [[nodiscard]] bool is_other(NodeId id) const { return id != kNoNode && id != options_.self; }
  [[nodiscard]] bool is_alone() const { return seats_ != 0 && !other_voters_; }
  [[nodiscard]] bool plausible(Term term) const;
  void enter_term(Term term, NodeId vote);
  void become_follower(Term term);
  void step_down();
  void reset_election_timer();
  /// So many of the shortest election time-outs, or so many flushes of a majority if that is
  /// longer.
  [[nodiscard]] std::uint64_t disk_ticks(std::uint64_t timeouts, std::uint64_t flushes) const {
    return std::max(timeouts * options_.election_timeout_ticks_min,
                    flushes * conditions_.flushes.majority_ticks);
  }
  void count_stalled_tick();
  [[nodiscard]] bool disk_stalled() const;
  [[nodiscard]] bool disk_hangs() const;
  void commit_to(Index index);

  // election.cc
  void tick_election();
  [[nodiscard]] std::uint64_t election_ticks() const;
  void start_pre_vote();
  void start_election();
  void count_vote(NodeId from, bool proven);
  void note_proof(const AppendRequest& request);
  void end_proof();
  [[nodiscard]] VoteRequest vote_request() const;
  [[nodiscard]] bool hears_leader() const;
  [[nodiscard]] bool log_up_to_date(const VoteRequest& request) const;
  void answer_pre_vote(NodeId from, const VoteRequest& request);
  void answer_vote(NodeId from, const VoteRequest& request);
  void grant_if_durable();

  // eligibility.cc
  [[nodiscard]] bool is_outdated() const;
  [[nodiscard]] bool may_campaign() const;
  [[nodiscard]] bool answers_candidate(const VoteRequest& request) const;
  [[nodiscard]] bool may_vote_for(NodeId candidate) const;

  // durability.cc
  void follow_demand();

  // succession.cc
  void begin_hurry();
  [[nodiscard]] std::uint64_t ticks_left_for_voters() const;
  [[nodiscard]] bool awaits_voters() const;
  [[nodiscard]] std::uint64_t hurried_timeout();
  [[nodiscard]] bool ranks_before(NodeId rival, const VoteRequest& request) const;
  [[nodiscard]] bool goes_before(NodeId rival, const VoteRequest& request) const;
  void make_way(NodeId rival, const VoteRequest& request);
  void end_hurry() {
    if (std::exchange(hurry_ticks_, 0) != 0) reset_election_timer();
  }

  // leader.cc
  void become_leader();
  void tick_leader();
  [[nodiscard]] bool quorum_in_contact() const;
  void advance_commit();
  [[nodiscard]] bool commit_stalled();
  [[nodiscard]] bool expects_entries() const;
  void tell_commit_index(Progress& progress) const;
  [[nodiscard]] NodeId find_full_node() const;
  void on_room_changed();
  void work_around_full_disks();
  void on_rejected(Progress& progress, const AppendReply& reply);
  [[nodiscard]] Due due_for(const Peer& peer) const;
  [[nodiscard]] AppendPlan plan_empty(Index prev_index) const;

  // follower.cc
  void follow(NodeId leader, Term term);
  [[nodiscard]] bool matches(const AppendRequest& request) const;
  [[nodiscard]] AppendDecision take_batches(const AppendRequest& request,
                                            std::span<const BatchInfo> batches);
  [[nodiscard]] bool has(const BatchInfo& batch) const;
  void truncate_from(Index from);
  /// Durable, and before the first hole.
  [[nodiscard]] Index intact_index() const { return std::min(durable_index_, before_hole_); }
  [[nodiscard]] Index acknowledged_index() const;
  void answer_accepted();
  void answer_rejected(Index rejected_index, Term prev_term);
  void refuse_stale_leader(NodeId from, const AppendRequest& request);
  void emit_pending_answers();
  void begin_log_behind(Index prev_index, Term prev_term);

  // membership.cc
  void use_newest_configuration();
  void append_configuration(Index index, const Configuration& configuration);
  void truncate_configurations(Index from);
  void settle_configurations();
  [[nodiscard]] bool may_change_configuration() const;
  [[nodiscard]] bool is_majority(NodeSet nodes) const;
  [[nodiscard]] bool is_majority_of(Seats seat, NodeSet nodes) const;
  [[nodiscard]] bool is_everybody(NodeSet nodes) const;
  [[nodiscard]] Index position_of_majority(Seats seat) const;

  // transfer.cc
  [[nodiscard]] bool follows_closely(const Peer& peer) const;
  [[nodiscard]] bool is_abreast(const Peer& peer) const;
  /// A follower that asks for the leadership must have been abreast for so long.
  [[nodiscard]] std::uint64_t abreast_ticks_min() const {
    return 4 * std::uint64_t{options_.election_timeout_ticks_min};
  }
  [[nodiscard]] std::uint64_t transfer_ticks_max() const;
  void tick_transfer();
  void hand_over_if_ready();
  void campaign_at_once(NodeId from, const Control& request);
  void tick_poll();
  void decline();
  void on_declined(Peer& from);
  void offer_leadership(const Peer& to);

  // rest.cc
  void rest_if_calm();
  [[nodiscard]] bool is_calm(bool tells_commit) const;
  void end_leaders_rest();
  void tell_end_of_leadership();
  void rest_under(NodeId leader, const Control& control);
  void end_followers_rest(std::uint64_t silent_ticks);
  void tick_at_rest();

  // dormancy.cc
  bool give_up_dormancy();
  void ask_for_election();
  [[nodiscard]] bool may_be_dormant() const;
  [[nodiscard]] bool reaches_majority() const;
  [[nodiscard]] Control own_end(Control::Kind kind) const;
  void tick_roll_call();
  bool hear_end(NodeId from, const Control& end);
  void answer_roll_call(NodeId from, const Control& call);
  void close_roll_call();
  void repeat_roll_call();
  void on_leader_known() {
    dormancy_.needs_leader = false;
    dormancy_.rounds = 0;
  }

  // backlog.cc
  [[nodiscard]] std::uint64_t backlog_ticks_max() const;

  // read_index.cc
  void send_question();
  void confirm(NodeId leader, std::uint64_t round);
  void on_confirmed(Peer& peer, std::uint64_t round);
  void take_question(NodeId from, ReadQuestions& reads, std::uint64_t number);
  void start_read_round();
  void send_confirms();
  void end_read_round();
  void note_read_index(std::uint64_t number, Index index);
  void say(NodeId to, const Control& control) { outbox_.controls.push_back({to, control}); }

  // The members are in four parts, by the steps that read them (prefetch(), prefetch_parts()).

  // 1. Most steps, in each role. This part ends within options_.
  HardState hard_state_;
  HardState durable_hard_state_;  // newest that is known to be on stable storage
  LogView log_;
  Index commit_index_;
  Index durable_index_;
  static constexpr Index kNoHole{~std::uint64_t{0}};
  Index before_hole_ = kNoHole;
  static constexpr Index kForever{~std::uint64_t{0}};
  Index disk_needed_until_;  // on_written() counts only when durable_index_ has reached it
  Index leader_begins_at_;
  Role role_ = Role::kFollower;
  NodeId leader_;       // as far as is known now
  NodeId term_leader_;  // who ever led the current term here: there is only one (Raft §5.2)
  NodeSet votes_ = 0;   // who granted
  std::vector<ConfigurationAt> configurations_;  // the newest committed one, and those behind it
  std::vector<Peer> peers_;                      // the other members of the newest
  ByteLedger uncommitted_;
  Outbox outbox_;
  Seats seats_ = 0;  // of this node
  bool joint_ = false;
  bool other_voters_ = false;
  Conditions conditions_;
  bool own_stream_ = false;
  bool term_lost_ = false;  // until on_term_bound()
  bool frozen_ = false;
  bool unproven_ = false;
  bool noop_due_ = false;
  std::uint64_t hurry_ticks_ = 0;    // ticks left of the fast election after on_node_gone()
  std::uint64_t stalled_ticks_ = 0;  // without durable progress, while something waits for it
  std::uint32_t fruitless_terms_ =
      0;  // led and given up in a row, nothing committed in them or since
  std::uint32_t leaderless_terms_ = 0;  // entered in a row, and no leader of them is known
  Transfer transfer_;
  Rest rest_;
  PendingReads reads_;
  ReadRounds read_rounds_;
  Options options_;

  // 2. Elections, and other rare steps.
  Random random_;
  NodeSet proven_votes_ = 0;  // those of votes_ whose logs hold all that they acknowledged
  NodeId pending_grant_;      // voted for in this term, answer waits for the hard state
  bool elected_by_all_ = false;
  bool made_way_ = false;  // in this hurry
  bool was_placed_ = false;
  std::shared_ptr<const Suspicion> suspicion_;
  // While this log is unproven. Everything that it ever acknowledged, and that was committed, is at
  // or below this index of a leader's log; 0: not known yet.
  Index proof_index_;
  std::optional<Configuration> configuration_due_;

  // 3. As a leader. Times are in ticks.
  std::uint64_t heartbeat_elapsed_ = 0;
  // Ticks since the last proposal, and those before it. Neither counts beyond a heartbeat.
  std::uint32_t pause_ticks_ = 0;
  std::uint32_t last_pause_ticks_ = 0;
  Index majority_index_;                      // what a majority was last seen to hold durably
  std::uint64_t ticks_without_majority_ = 0;  // since that rose, while entries are uncommitted
  Patience patience_with_majority_;           // for ticks_without_majority_
  NodeId full_node_;

  // 4. As a follower.
  std::uint64_t election_elapsed_ = 0;
  std::uint64_t election_timeout_ = 0;
  std::uint64_t ticks_since_leader_ = 0;
  Dormancy dormancy_;
  Patience patience_with_leader_;  // for ticks_since_leader_
  Index verified_index_;  // this log equals the current leader's up to here (0: nothing known)
  Index answered_index_;  // last acknowledged to it
  // Entries that were still on their way to the disk were dropped at this index and others stand
  // there now, not durable yet. See truncate_from().
  std::optional<Index> unsettled_from_;
  std::optional<PendingAnswer> pending_answer_;   // to the leader, waits for the hard state
  std::optional<PendingAnswer> pending_refusal_;  // to the leader of an older term, likewise
};

}  // namespace sluice::raft
