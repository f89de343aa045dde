// Leading: proposals, replication (Raft §5.3), commitment (§5.4.2), check-quorum (dissertation
// §6.2) and the watch over the own disk.
#include <algorithm>
#include <utility>

#include "engine/raft/quorum.h"
#include "engine/raft/raft.h"
#include "wire/check.h"

namespace sluice::raft {

void Raft::become_leader() {
  SLUICE_CHECK(role_ == Role::kCandidate);
  SLUICE_CHECK(durable_hard_state_ == hard_state_ && hard_state_.vote == options_.self);
  SLUICE_CHECK(term_leader_ == kNoNode && "two leaders in one term (S2)");
  role_ = Role::kLeader;
  leader_ = term_leader_ = options_.self;
  leaderless_terms_ = 0;
  on_leader_known();
  votes_ = 0;
  heartbeat_elapsed_ = 0;
  for (Peer& peer : peers_) peer.progress.start_term(log_.last_index());
  noop_due_ = true;
  majority_index_ = Index{};
  ticks_without_majority_ = 0;
  patience_with_majority_.renew();
  rest_.end_calm();
  pause_ticks_ = last_pause_ticks_ = options_.heartbeat_ticks;
  transfer_.cancel();
  full_node_ = find_full_node();
  configuration_due_.reset();
  read_rounds_.reset();
  for (Peer& peer : peers_) {
    peer.reads = {};
    peer.declines_ticks = 0;
    peer.abreast_ticks = 0;
  }
}

bool Raft::noop_due() const { return noop_due_; }

Proposal Raft::propose_noop(std::uint64_t size_bytes) {
  SLUICE_CHECK(role_ == Role::kLeader && noop_due_);
  noop_due_ = false;
  // Not held back by the bound on uncommitted bytes: it is what gets the inherited tail committed.
  const Index first_index = log_.last_index().next();
  log_.append(hard_state_.term, 1);
  uncommitted_.add(log_.last_index(), size_bytes);
  return {hard_state_.term, first_index};
}

Result<Proposal> Raft::propose(std::uint32_t entry_count, std::uint64_t size_bytes) {
  SLUICE_CHECK(entry_count > 0);
  if (role_ != Role::kLeader) return fail(Errc::kNotLeader);
  if (noop_due_ || transfer_.under_way()) return fail(Errc::kOverloaded);
  const std::uint64_t total_bytes = uncommitted_.total_bytes();
  const bool fits = size_bytes <= options_.uncommitted_bytes_max &&
                    total_bytes <= options_.uncommitted_bytes_max - size_bytes;
  // With nothing else outstanding even an oversize batch passes, or it never could. Where disks are
  // full, the rest may wait for the trim that comes now.
  if (!fits && total_bytes > 0 && full_node_ == kNoNode) return fail(Errc::kOverloaded);
  const bool rested = rest_.resting();
  end_leaders_rest();
  if (rested && conditions_.many_groups)
    heartbeat_elapsed_ = 0;  // the entries stand for the heartbeat
  rest_.on_proposal();
  if (pause_ticks_ > 0) last_pause_ticks_ = std::exchange(pause_ticks_, 0);
  const Index first_index = log_.last_index().next();
  log_.append(hard_state_.term, entry_count);
  uncommitted_.add(log_.last_index(), size_bytes);
  return Proposal{hard_state_.term, first_index};
}

void Raft::tick_leader() {
  for (Peer& peer : peers_) {
    peer.progress.on_tick();
    if (peer.declines_ticks > 0) --peer.declines_ticks;
    peer.abreast_ticks = is_abreast(peer) ? peer.abreast_ticks + 1 : 0;
  }
  // Check-quorum: a leader that is cut off must not keep clients waiting, nor keep the followers
  // that still hear it from electing another (one-way links, S20).
  if (!quorum_in_contact()) return step_down();
  // S23: heartbeats need no disk, so a leader whose disk hangs would keep its place for ever while
  // it can acknowledge little or nothing. A node alone has nobody to hand over to.
  if (disk_stalled() && other_voters_) return step_down();

  if (commit_stalled()) return step_down();

  if (transfer_.under_way()) tick_transfer();
  const bool heartbeat = ++heartbeat_elapsed_ >= options_.heartbeat_ticks;
  if (heartbeat) {
    heartbeat_elapsed_ = 0;
    end_read_round();  // the voters that it waits for may have left
    if (read_rounds_.under_way()) send_confirms();
    work_around_full_disks();
  }
  if (pause_ticks_ < options_.heartbeat_ticks) ++pause_ticks_;
  const bool tells_commit = !conditions_.crowded || !expects_entries();
  for (Peer& peer : peers_) {
    if (heartbeat) peer.progress.mark_heartbeat_due();
    if (tells_commit) tell_commit_index(peer.progress);
  }
  rest_if_calm();
}

/// Usually the next request carries the commit index. When nothing flows, it goes separately.
void Raft::tell_commit_index(Progress& progress) const {
  if (commit_index_ > progress.commit_sent() && progress.inflight_requests() == 0 &&
      progress.state() == Progress::State::kReplicate) {
    progress.mark_commit_due();
  }
}

/// Pauses between proposals are often alike. Among many groups, a request for the commit index
/// alone would follow almost every batch, and each node would visit the group once more for it.
bool Raft::expects_entries() const {
  return last_pause_ticks_ < options_.heartbeat_ticks && pause_ticks_ <= last_pause_ticks_ + 1;
}

/// S23 once more: followers answer heartbeats though their disks hang. A leader that hears a
/// majority but whose entries reach the disks of none keeps those who hear it from a leader that
/// could do better. While what a majority holds rises, however slowly, it stays (S25).
bool Raft::commit_stalled() {
  if (commit_index_ >= log_.last_index() || !other_voters_) {
    ticks_without_majority_ = 0;
    return false;
  }
  return ++ticks_without_majority_ >= disk_ticks(4, 8);
}

void Raft::on_room_changed() {
  if (role_ == Role::kLeader) {
    full_node_ = find_full_node();
    end_leaders_rest();
  } else {
    end_followers_rest(0);  // the answer tells the leader
  }
}

NodeId Raft::find_full_node() const {
  NodeSet with_room = conditions_.disk_full ? 0 : kSelf;
  NodeId full = conditions_.disk_full ? options_.self : kNoNode;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    if (!peers_[i].progress.disk_full()) {
      with_room |= bit_of(i);
    } else if (full == kNoNode && peers_[i].seats != 0) {
      full = peers_[i].id;
    }
  }
  return conditions_.disk_full || !is_majority(with_room) ? full : kNoNode;
}

Raft::Room Raft::room_of_majority() const {
  NodeSet surely = conditions_.disk_full ? 0 : kSelf, perhaps = surely;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    const Progress& progress = peers_[i].progress;
    if (progress.disk_full()) continue;
    perhaps |= bit_of(i);
    if (progress.link_up() && progress.counted_index() != Index{}) surely |= bit_of(i);
  }
  if (is_majority(surely)) return Room::kYes;
  return is_majority(perhaps) ? Room::kUnknown : Room::kNo;
}

/// Entries need room on this node and on a majority. If only this node lacks it, another one leads
/// better.
///
/// A full follower may lack entries before a committed trim, for which it has no room. So it is
/// told where this log begins, and need not read that in its own log.
void Raft::work_around_full_disks() {
  full_node_ = find_full_node();
  for (const Peer& peer : peers_) {
    if (!peer.progress.disk_full()) continue;
    say(peer.id,
        {.kind = Control::Kind::kLogBegins, .term = hard_state_.term, .index = log_.first_index()});
  }
  if (!conditions_.disk_full || transfer_.under_way()) return;
  if (conditions_.own_clients && room_of_majority() != Room::kYes) return;
  const NodeId next = successor();
  if (next != kNoNode && !progress(next)->disk_full()) (void)transfer_leadership(next);
}

bool Raft::quorum_in_contact() const {
  NodeSet in_contact = kSelf;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    const bool heard =
        peers_[i].progress.ticks_since_contact() < options_.election_timeout_ticks_min;
    if (heard) in_contact |= bit_of(i);
  }
  return is_majority(in_contact);
}

Raft::Due Raft::due_for(const Peer& peer) const {
  const Progress& progress = peer.progress;
  if (!progress.link_up()) return Due::kNothing;
  const Index prev_index = progress.next_index().prev();
  if (prev_index < log_.first_index().prev() || progress.lacks_start()) return Due::kLogStart;
  // A learner must not be alone with an entry of this term. Another log may have promoted it: it
  // would refuse the vote that this log needs, and could not campaign itself.
  const bool is_held_back = peer.seats == 0 && !log_.has(commit_index_, hard_state_.term);
  if (log_.last_index() > prev_index && progress.may_send_entries() && !is_held_back)
    return Due::kEntries;
  // Passes a full window too: a follower with a slow disk must still know that its leader lives.
  return progress.empty_request_due() ? Due::kEmpty : Due::kNothing;
}

bool Raft::append_due(NodeId to) const {
  if (role_ != Role::kLeader) return false;
  const auto peer = std::ranges::find(peers_, to, &Peer::id);
  return peer != peers_.end() && due_for(*peer) != Due::kNothing;
}

std::optional<AppendPlan> Raft::plan_append(NodeId to) const {
  if (role_ != Role::kLeader) return std::nullopt;
  const auto peer = std::ranges::find(peers_, to, &Peer::id);
  if (peer == peers_.end()) return std::nullopt;
  const Progress* const progress = &peer->progress;
  switch (due_for(*peer)) {
    case Due::kNothing:
      return std::nullopt;
    case Due::kLogStart: {
      AppendPlan plan = plan_empty(log_.first_index().prev());
      plan.log_start = true;
      return plan;
    }
    case Due::kEmpty:
      return plan_empty(progress->next_index().prev());
    case Due::kEntries:
      break;
  }
  AppendPlan plan = plan_empty(progress->next_index().prev());
  plan.last_index = log_.last_index();
  plan.bytes_max = progress->bytes_room();
  return plan;
}

std::optional<AppendPlan> Raft::plan_heartbeat(NodeId to) const {
  if (role_ != Role::kLeader) return std::nullopt;
  const Progress* progress = this->progress(to);
  if (progress == nullptr || !progress->link_up() || !progress->heartbeat_due())
    return std::nullopt;
  return plan_empty(std::max(progress->next_index().prev(), log_.first_index().prev()));
}

AppendPlan Raft::plan_empty(Index prev_index) const {
  return {.request = {.term = hard_state_.term,
                      .prev_index = prev_index,
                      .prev_term = log_.known_term(prev_index),
                      .commit_index = commit_index_},
          .next_index = prev_index.next(),
          .last_index = prev_index,
          .bytes_max = 0};
}

void Raft::on_append_sent(NodeId to, Index last_sent, std::uint64_t size_bytes) {
  Peer* peer = find_peer(to);
  if (role_ != Role::kLeader || peer == nullptr) return;
  Progress& progress = peer->progress;
  if (size_bytes == 0) {
    const Index prev_index = std::max(progress.next_index().prev(), log_.first_index().prev());
    progress.on_empty_sent(prev_index, commit_index_);
  } else {
    SLUICE_CHECK(last_sent <= log_.last_index());
    progress.on_entries_sent(last_sent, size_bytes, commit_index_);
    end_leaders_rest();
  }
}

void Raft::on_start_sent(NodeId to) {
  Peer* peer = find_peer(to);
  if (role_ != Role::kLeader || peer == nullptr) return;
  peer->progress.on_start_sent(log_.first_index().prev(), commit_index_);
  end_leaders_rest();
}

void Raft::step(NodeId from, const AppendReply& reply) {
  Peer* peer = find_peer(from);
  if (peer == nullptr || !plausible(reply.term)) return;
  if (reply.term > hard_state_.term) return become_follower(reply.term);
  if (role_ != Role::kLeader || reply.term < hard_state_.term) return;
  const bool same_room = peer->progress.disk_full() == reply.disk_full;
  peer->progress.on_contact(reply.disk_full);
  if (!same_room) full_node_ = find_full_node();
  // A late answer to a heartbeat changes nothing.
  const Index rests_at = reply.disk_full ? log_.last_index() : peer->progress.held_index();
  if (reply.rejected || reply.match_index != rests_at) end_leaders_rest();
  if (reply.rejected) {
    on_rejected(peer->progress, reply);
  } else if (reply.match_index <= log_.last_index()) {
    if (peer->progress.on_accepted(reply.match_index)) {
      advance_commit();
      if (conditions_.followers_apply && !own_stream_) tell_commit_index(peer->progress);
      if (transfer_to() != kNoNode) hand_over_if_ready();
    }
  }
}

/// Raft §5.3, end: skips a whole term of the conflict at each step instead of one index. The
/// follower named the last place of its log that could match, and its term there; this log cannot
/// match it above its own last entry of a term as low as that.
void Raft::on_rejected(Progress& progress, const AppendReply& reply) {
  if (!progress.rejection_fits(reply.rejected_index)) return;
  if (reply.hint_index > reply.rejected_index) return;  // nonsense
  const Index at_most = std::min(reply.hint_index, reply.rejected_index.prev());
  const Index may_match = log_.last_index_with_term_at_most(at_most, reply.hint_term);
  // Equal index and term: the logs agree there. A lower term at the very place of the hint: they
  // do not, and the place is the follower's, so it may lie within a batch of this log. The end of
  // that term gets the same next hint. All places that this log is asked to continue from are ends
  // of batches: the end of a term, or the end of the follower's log where the two agree.
  std::optional<Index> ask_at;
  if (may_match == reply.hint_index && log_.known_term(may_match) < reply.hint_term) {
    ask_at =
        log_.last_index_with_term_at_most(reply.rejected_index.prev(), log_.known_term(may_match));
  }
  progress.on_rejected(may_match, ask_at);
  // The logs part before the first entry that this one still has. They do so too if the follower
  // has an older term just where this log begins.
  const bool parts_before =
      may_match == reply.hint_index && log_.known_term(may_match) > reply.hint_term;
  if (parts_before || at_most < log_.first_index().prev()) progress.on_start_lacking();
}

/// Raft §5.3, §5.4.2. Positions are durable ones, the own as much as the followers' (S7).
void Raft::advance_commit() {
  Index reached = position_of_majority(kVoter);
  if (joint_) reached = std::min(reached, position_of_majority(kOutgoing));
  if (reached > majority_index_) {
    majority_index_ = reached;
    patience_with_majority_.renew();
    ticks_without_majority_ = 0;
  }
  if (reached <= commit_index_) return;
  // An entry of an older term is not safe by its copies alone: a later leader may still overwrite
  // it (Figure 8, S1). It commits with the first entry of this term above it.
  if (!log_.has(reached, hard_state_.term)) return;
  commit_to(reached);
  if (conditions_.followers_apply && !own_stream_) {
    for (Peer& peer : peers_) tell_commit_index(peer.progress);
  }
  if (unproven_) end_proof();
  if (read_rounds_.is_due()) start_read_round();
}

Index Raft::match_index_min() const {
  Index min = durable_index_;
  for (const Peer& peer : peers_) min = std::min(min, peer.progress.held_index());
  return min;
}

}  // namespace sluice::raft
