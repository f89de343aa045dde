// Dormant groups: at rest without a leader. Each election adds an entry, so a restart would enlarge
// every log that nobody uses.
//
// Where the caller allows it, a node without a leader does not campaign, but calls the roll: it
// tells the other members where its log ends. It is dormant when all that it reaches have the same
// end, are a majority, and one of them knows that this end is committed, as the only voter does. So
// like any group at rest, a dormant one has its whole log committed, and knows it.
//
// Votes and commits need a majority as before. A node only hears of a commit, and equal terms at an
// index mean equal logs up to there (Raft §5.3). For liveness, whoever is not content has a leader
// elected:
//   1. A member with another end, an unproven log or a request objects, and so does one that stays
//      silent although it is connected.
//   2. A member that connects is asked. Otherwise entries that it has missed would lack a copy for
//      ever.
//   3. A node that needs a leader and cannot campaign tells the others, again at each time-out.
//   4. A node that loses its majority is not dormant any more, so it counts as unavailable.
#include <algorithm>
#include <utility>

#include "engine/raft/raft.h"

namespace sluice::raft {
namespace {
/// Each lasts the shortest election time-out. A member may still hear the old leader in the first.
constexpr std::uint8_t kRollCallRoundsMax = 3;
}  // namespace

void Raft::allow_dormancy(bool allowed) {
  const bool did_without = is_dormant() || dormancy_.rounds > 0;
  dormancy_.is_allowed = allowed;
  if (!allowed && did_without) need_leader();
}

void Raft::need_leader() {
  const bool is_first_to_know = is_dormant() && !dormancy_.is_allowed;
  if (!give_up_dormancy()) return;
  if (!may_campaign()) {
    ask_for_election();
  } else if (leaderless_terms_ == 0 && hurry_ticks_ == 0 && hard_state_.term != Term{}) {
    begin_hurry();  // no election is under way
    // The others rest, so it has no rival to avoid.
    if (is_first_to_know && !disk_stalled() && !conditions_.disk_full) start_pre_vote();
  }
}

void Raft::ask_for_election() {
  if (!dormancy_.needs_leader) return;
  for (const Peer& peer : peers_) say(peer.id, {.kind = Control::Kind::kElect});
}

/// False: it has a leader, or has given up before.
bool Raft::give_up_dormancy() {
  if (leader_ != kNoNode || std::exchange(dormancy_.needs_leader, true)) return false;
  if (rest_.end()) reset_election_timer();
  dormancy_.rounds = 0;
  return true;
}

bool Raft::may_be_dormant() const {
  if (!dormancy_.is_allowed || dormancy_.needs_leader) return false;
  if (role_ == Role::kLeader || role_ == Role::kCandidate || joint_) return false;
  if (eligibility() != Eligibility::kEligible || reads_.waits() || transfer_.polls()) return false;
  return hard_state_.term != Term{} && log_.last_term() == hard_state_.term &&
         intact_index() == log_.last_index() && durable_hard_state_ == hard_state_;
}

bool Raft::reaches_majority() const {
  NodeSet reached = kSelf;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    if (peers_[i].progress.link_up()) reached |= bit_of(i);
  }
  return is_majority(reached);
}

bool Raft::is_available() const {
  return leader_ != kNoNode ||
         (may_be_dormant() && commit_index_ == log_.last_index() && reaches_majority());
}

bool Raft::depends_on_others() const {
  if (leader_ != kNoNode || is_dormant()) return false;
  return !reaches_majority() || (!may_campaign() && !may_be_dormant());
}

Control Raft::own_end(Control::Kind kind) const {
  return {.kind = kind,
          .term = hard_state_.term,
          .number = commit_index_ == log_.last_index() ? Control::kIsCommitted : 0,
          .index = log_.last_index()};
}

void Raft::tick_roll_call() {
  if (dormancy_.rounds == 0) {
    role_ = Role::kFollower;
    leader_ = kNoNode;
    votes_ = proven_votes_ = 0;
    hurry_ticks_ = 0;
    transfer_.stop_waiting();
    reset_election_timer();
    for (Peer& peer : peers_) peer.ends_alike = false;
  } else if (++dormancy_.ticks < options_.election_timeout_ticks_min) {
    return;
  }
  if (!reaches_majority()) return;
  if (dormancy_.rounds == kRollCallRoundsMax) return need_leader();
  ++dormancy_.rounds;
  dormancy_.ticks = 0;
  for (const Peer& peer : peers_) {
    if (!peer.ends_alike) say(peer.id, own_end(Control::Kind::kRollCall));
  }
  close_roll_call();
}

/// True if the sender's log ends like this one, and this node needs no leader either.
bool Raft::hear_end(NodeId from, const Control& end) {
  const bool is_alike = end.term == hard_state_.term && end.index == log_.last_index();
  if (!is_alike || !is_peer(from) || !may_be_dormant()) return false;
  if (end.number == Control::kIsCommitted && commit_index_ < end.index) commit_to(end.index);
  find_peer(from)->ends_alike = true;
  close_roll_call();
  return true;
}

void Raft::answer_roll_call(NodeId from, const Control& call) {
  if (role_ == Role::kLeader) return end_leaders_rest();  // its heartbeat is the answer
  if (leader_ == from && call.term >= hard_state_.term) {
    rest_.end();
    leader_ = kNoNode;
  }
  if (hears_leader()) return;
  if (hear_end(from, call)) return say(from, own_end(Control::Kind::kSameEnd));
  say(from, {.kind = Control::Kind::kElect});
  if (dormancy_.is_allowed) need_leader();
}

void Raft::close_roll_call() {
  if (dormancy_.rounds == 0 || !may_be_dormant() || !reaches_majority()) return;
  const auto is_awaited = [](const Peer& peer) {
    return peer.progress.link_up() && !peer.ends_alike;
  };
  if (std::ranges::any_of(peers_, is_awaited)) return;
  if (commit_index_ < log_.last_index()) {
    if (!is_alone()) return need_leader();  // only a leader can find out
    commit_to(log_.last_index());           // an entry of this term, on the disks of all voters
  }
  dormancy_.rounds = 0;
  rest_.begin_as_follower();
}

/// The next tick begins a new one.
void Raft::repeat_roll_call() {
  if (is_dormant()) rest_.end();
  dormancy_.rounds = 0;
}

}  // namespace sluice::raft
