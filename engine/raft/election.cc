// Elections: time-outs and votes (Raft §5.2), the election restriction (§5.4.1), PreVote
// (dissertation §9.6) and stickiness to a leader that is heard (dissertation §4.2.3).
#include <algorithm>

#include "engine/raft/raft.h"
#include "wire/check.h"

namespace sluice::raft {
namespace {
/// A node whose disk is full campaigns after so many of the shortest election time-outs.
constexpr std::uint64_t kFullDiskTimeouts = 4;
/// So many elections in a row wait only for the fastest majority.
constexpr std::uint32_t kQuickElectionsMax = 2;
/// Enough for any flush, and no overflow.
constexpr std::uint32_t kDoublingsMax = 16;
}  // namespace

void Raft::tick_election() {
  ++ticks_since_leader_;
  if (hurry_ticks_ > 0) --hurry_ticks_;
  tick_poll();
  if (dormancy_.is_allowed && !hears_leader() && may_be_dormant()) return tick_roll_call();
  if (++election_elapsed_ < election_ticks()) return;
  reset_election_timer();
  leader_ = kNoNode;
  transfer_.stop_waiting();
  if (!may_campaign()) return ask_for_election();
  // A disk that keeps a vote or entries waiting would keep the leader waiting that it makes (S23),
  // and a new attempt would only raise the term while the vote of the last one is not written yet.
  if (disk_stalled() || durable_hard_state_ != hard_state_) return;
  // Those who have room for entries go first. If there is nobody, a full node leads: without a
  // leader there is no trim.
  const std::uint64_t patience = kFullDiskTimeouts * options_.election_timeout_ticks_min;
  if (conditions_.disk_full && other_voters_ && ticks_since_leader_ < patience) return;
  start_pre_vote();
}

/// Heartbeats need no disk, so a silent leader gets no more time on slow disks. But votes do, and a
/// new attempt would void those that are being written. The random part grows too: candidates do
/// not hear of each other for a flush.
///
/// The fastest majority may be unable to elect anybody, as when all voters must agree. Split votes
/// look the same, so the time doubles until it suffices for the slowest voter.
std::uint64_t Raft::election_ticks() const {
  if (leaderless_terms_ == 0) return election_timeout_;
  const auto ticks_for = [this](std::uint64_t flush_ticks) {
    return std::max(election_timeout_, election_timeout_ * Flushes::kOfElection * flush_ticks /
                                           options_.election_timeout_ticks_min);
  };
  const std::uint32_t doublings =
      std::min(leaderless_terms_ - std::min(leaderless_terms_, kQuickElectionsMax), kDoublingsMax);
  return std::min(ticks_for(conditions_.flushes.majority_ticks) << doublings,
                  ticks_for(conditions_.flushes.slowest_ticks));
}

/// Asks who would vote for this node before it raises its term, so that a node that cannot win
/// disturbs nobody (S15, S20, S21). Nothing is promised, so nothing needs to be durable.
void Raft::start_pre_vote() {
  role_ = Role::kPreCandidate;
  transfer_.forget_invitation();
  votes_ = proven_votes_ = 0;
  for (const Peer& peer : peers_) outbox_.vote_requests.push_back({peer.id, vote_request()});
  count_vote(options_.self, !unproven_);
}

/// Raft §5.2. The requests leave, and the own vote counts, when on_hard_state_durable() says that
/// the vote cannot be forgotten. After a crash before that the term is simply used again.
void Raft::start_election() {
  enter_term(hard_state_.term.next(), options_.self);
  role_ = Role::kCandidate;
  votes_ = proven_votes_ = 0;
  reset_election_timer();
}

VoteRequest Raft::vote_request() const {
  const bool pre_vote = role_ != Role::kCandidate;
  return {.term = pre_vote ? hard_state_.term.next() : hard_state_.term,
          .last_index = log_.last_index(),
          .last_term = log_.last_term(),
          .pre_vote = pre_vote,
          .transfer = transfer_.invited()};
}

/// Every committed entry is on a majority of the disks, and whoever has it votes only for
/// candidates that have it too (Raft §5.4.1). A voter that may have lost it proves nothing. So
/// either a majority of the others grants, or everybody: then the best log that is left wins.
void Raft::count_vote(NodeId from, bool proven) {
  NodeSet voter = from == options_.self ? kSelf : 0;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    if (peers_[i].id == from) voter = bit_of(i);
  }
  votes_ |= voter;
  if (proven) proven_votes_ |= voter;
  elected_by_all_ = !is_majority(proven_votes_);
  if (elected_by_all_ && !is_everybody(votes_)) return;
  if (role_ == Role::kCandidate) {
    become_leader();
  } else if (!awaits_voters()) {
    start_election();
  }
}

void Raft::step(NodeId from, const VoteReply& reply) {
  if (!is_peer(from) || !plausible(reply.term)) return;
  // A granted pre-vote names the term that was asked about, which is not anybody's term yet. Every
  // other reply names the sender's own. A refused pre-vote must be able to raise the term: of two
  // nodes, one with the longer log and one with the higher term, neither could win otherwise (S22).
  const bool senders_own_term = !(reply.pre_vote && reply.granted);
  if (senders_own_term && reply.term > hard_state_.term) {
    become_follower(reply.term);
    return;
  }
  if (!reply.granted) return;
  if (reply.pre_vote) {
    const bool asked = role_ == Role::kPreCandidate || transfer_.polls();
    if (asked && reply.term == hard_state_.term.next()) {
      count_vote(from, !reply.unproven);
    }
  } else {
    if (role_ == Role::kCandidate && reply.term == hard_state_.term) {
      count_vote(from, !reply.unproven);
    }
  }
}

void Raft::step(NodeId from, const VoteRequest& request) {
  if (!answers_candidate(request)) return;
  if (!is_other(from) || !plausible(request.term)) return;
  if (dormancy_.is_allowed) {
    // A candidate that can win needs no rival.
    log_up_to_date(request) ? (void)give_up_dormancy() : need_leader();
  }
  if (request.pre_vote) {
    answer_pre_vote(from, request);
  } else {
    answer_vote(from, request);
  }
  // Somebody hears no leader.
  if (role_ == Role::kLeader) {
    end_leaders_rest();
  } else {
    end_followers_rest(0);
  }
}

/// Whoever hears from a leader helps nobody to replace it, and does not take over the term
/// (dissertation §4.2.3). A leader that lost its followers steps down by itself (tick_leader()), so
/// this ends.
bool Raft::hears_leader() const {
  if (role_ == Role::kLeader) return true;
  if (rest_.resting()) return !is_dormant();
  return leader_ != kNoNode && ticks_since_leader_ < options_.election_timeout_ticks_min;
}

/// Raft §5.4.1: the later last term wins; of equal ones, the longer log (S4).
bool Raft::log_up_to_date(const VoteRequest& request) const {
  if (request.last_term != log_.last_term()) return request.last_term > log_.last_term();
  return request.last_index >= log_.last_index();
}

void Raft::answer_pre_vote(NodeId from, const VoteRequest& request) {
  // Would a vote be given in that term? In a later one it is free.
  const bool vote_free =
      request.term > hard_state_.term ||
      (request.term == hard_state_.term &&
       (hard_state_.vote == from || (hard_state_.vote == kNoNode && term_leader_ == kNoNode)));
  // In a successor's poll, a disk that keeps the vote waiting costs the cluster its leader.
  const bool wanted = request.transfer && (role_ != Role::kLeader || transfer_.to() == from);
  const bool open = wanted ? !disk_hangs() : !hears_leader() && !goes_before(from, request);
  const bool granted = vote_free && open && may_vote_for(from) && log_up_to_date(request);
  if (granted) make_way(from, request);
  outbox_.vote_replies.push_back({from,
                                  {.term = granted ? request.term : hard_state_.term,
                                   .granted = granted,
                                   .pre_vote = true,
                                   .unproven = unproven_}});
}

void Raft::answer_vote(NodeId from, const VoteRequest& request) {
  // Nobody is protected from an election that the leader itself asked for (dissertation §3.10).
  const bool open = request.transfer || !hears_leader();
  if (open && request.term > hard_state_.term) become_follower(request.term);
  const bool vote_free =
      request.term == hard_state_.term &&
      (hard_state_.vote == from || (hard_state_.vote == kNoNode && term_leader_ == kNoNode));
  if (!vote_free || hears_leader() || !may_vote_for(from) || !log_up_to_date(request)) {
    outbox_.vote_replies.push_back({from, {.term = hard_state_.term}});
    return;
  }
  if (hard_state_.vote == kNoNode) {
    hard_state_.vote = from;
    outbox_.hard_state_changed = true;
    // The candidate gets its time: no attempt of the own goes on beside it. And the time-out is
    // drawn anew, as the candidate's is: with a long one that stays, this node would come second in
    // every term to a candidate that never wins, and may be the only one that could (S23).
    role_ = Role::kFollower;
    votes_ = proven_votes_ = 0;
    hurry_ticks_ = 0;
    reset_election_timer();
  }
  pending_grant_ = from;
  grant_if_durable();
}

/// Sends the grant that waits, once a crash cannot make this node forget it (S3).
void Raft::grant_if_durable() {
  if (pending_grant_ == kNoNode || durable_hard_state_ != hard_state_) return;
  SLUICE_CHECK(hard_state_.vote == pending_grant_);
  outbox_.vote_replies.push_back(
      {pending_grant_, {.term = hard_state_.term, .granted = true, .unproven = unproven_}});
  pending_grant_ = kNoNode;
}

}  // namespace sluice::raft
