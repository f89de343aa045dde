#include "engine/raft/raft.h"

#include <algorithm>
#include <utility>

#include "engine/raft/quorum.h"
#include "wire/check.h"

namespace sluice::raft {

namespace {

// S60: a term is raised by one for each election, so a message far above ours is not an honest
// one, and believing it would use the numbers up. 2^32 elections take years.
constexpr std::uint64_t kTermJumpMax = std::uint64_t{1} << 32;
constexpr Term kTermMax{std::uint64_t{1} << 62};

// Bounds how long a node stays away from an office that it alone can hold, once what ailed it is
// over: less than eight times the shortest time-out.
constexpr std::uint32_t kFruitlessTermsMax = 2;

void check_options(const Options& options) {
  SLUICE_CHECK(options.self != kNoNode);
  SLUICE_CHECK(is_valid({.voters = options.voters}));
  SLUICE_CHECK(options.heartbeat_ticks >= 1);
  SLUICE_CHECK(2 * options.heartbeat_ticks < options.election_timeout_ticks_min);
  SLUICE_CHECK(options.inflight_requests_max >= 1);
}

}  // namespace

void Outbox::clear() {
  vote_requests.clear();
  vote_replies.clear();
  append_replies.clear();
  controls.clear();
  new_members.clear();
  hard_state_changed = members_changed = false;
}

Raft::Raft(Options options, HardState hard_state, LogView log)
    : hard_state_(hard_state),
      durable_hard_state_(hard_state),
      log_(std::move(log)),
      commit_index_(log_.first_index().prev()),
      durable_index_(log_.last_index()),
      options_(std::move(options)),
      // The same seed on all nodes must not make them time out together.
      random_(options_.random_seed ^ (0xD1B54A32D192ED03u * (options_.self.value() + 1u))) {
  check_options(options_);
  unproven_ = options_.unproven || options_.lost;
  term_lost_ = options_.lost;
  SLUICE_CHECK(hard_state_.term <= kTermMax);
  configurations_ = options_.configurations;
  if (configurations_.empty() || configurations_.front().index > commit_index_) {
    configurations_.insert(
        configurations_.begin(),
        {Index{}, {.voters = options_.voters, .wish = options_.wish, .demand = options_.demand}});
  }
  for (const ConfigurationAt& each : configurations_) SLUICE_CHECK(is_valid(each.configuration));
  use_newest_configuration();
  if (options_.lost_power && !configuration().configuration.demand.any()) unproven_ = true;
  // Entries of a term reached the disk and the record of the term did not. No vote of that term
  // left this node either, so it may still be given.
  if (log_.last_term() > hard_state_.term) enter_term(log_.last_term(), kNoNode);
  reset_election_timer();
  reads_ = PendingReads(1 + (options_.random_seed >> 2));
}

void Raft::tick() {
  if (rest_.resting()) return tick_at_rest();
  rest_.count_awake_tick();
  count_stalled_tick();
  if (role_ == Role::kLeader) {
    tick_leader();
  } else {
    tick_election();
  }
  if (reads_.tick(options_.heartbeat_ticks)) send_question();
}

void Raft::step(NodeId from, const Control& control) {
  // Judged like every request of a leader.
  if (control.kind == Control::Kind::kRest && is_other(from)) return rest_under(from, control);
  if (control.kind == Control::Kind::kWake) {
    if (role_ != Role::kLeader && leader_ == from) rest_.end();
    on_backlog_lost(from);
    return;
  }
  if (control.kind == Control::Kind::kRollCall && is_other(from))
    return answer_roll_call(from, control);
  if (control.kind == Control::Kind::kElect) {
    if (is_dormant() || dormancy_.rounds > 0) need_leader();
    return;
  }
  Peer* peer = find_peer(from);
  if (peer == nullptr || control.term != hard_state_.term) return;
  switch (control.kind) {
    case Control::Kind::kTimeoutNow:
      campaign_at_once(from, control);
      break;
    case Control::Kind::kConfirm:
      confirm(from, control.number);
      break;
    case Control::Kind::kConfirmed:
      on_confirmed(*peer, control.number);
      break;
    case Control::Kind::kAskReadIndex:
      if (role_ == Role::kLeader) take_question(from, peer->reads, control.number);
      break;
    case Control::Kind::kReadIndex:
      note_read_index(control.number, control.index);
      break;
    case Control::Kind::kDecline:
      on_declined(*peer);
      break;
    case Control::Kind::kAskLeadership:
      offer_leadership(*peer);
      break;
    case Control::Kind::kSameEnd:
      if (dormancy_.rounds > 0) hear_end(from, control);
      break;
    case Control::Kind::kRest:
    case Control::Kind::kWake:
    case Control::Kind::kRollCall:
    case Control::Kind::kElect:
      break;
    case Control::Kind::kLogBegins:
      if (from == leader_) leader_begins_at_ = std::max(leader_begins_at_, control.index);
      break;
  }
}

void Raft::on_durable(Index index, Term term) {
  if (!log_.has(index, term)) return;
  if (index <= durable_index_) return;
  SLUICE_CHECK(index <= log_.last_index());
  durable_index_ = index;
  stalled_ticks_ = 0;
  if (unproven_) end_proof();
  // Writes complete in order: if what replaced the dropped entries is there, so are those.
  if (unsettled_from_ && index >= *unsettled_from_) unsettled_from_.reset();
  if (role_ == Role::kLeader) {
    advance_commit();
    if (transfer_to() != kNoNode) hand_over_if_ready();
  } else if (leader_ != kNoNode && acknowledged_index() > answered_index_) {
    answer_accepted();
  }
}

void Raft::on_hard_state_durable(const HardState& state) {
  SLUICE_CHECK(state.term <= hard_state_.term);
  const bool newer =
      state.term > durable_hard_state_.term ||
      (state.term == durable_hard_state_.term && durable_hard_state_.vote == kNoNode);
  if (!newer) return;
  durable_hard_state_ = state;
  stalled_ticks_ = 0;
  grant_if_durable();
  emit_pending_answers();
  if (role_ == Role::kCandidate && durable_hard_state_ == hard_state_) {
    election_elapsed_ = 0;  // the voters' disks may be as slow
    for (const Peer& peer : peers_) outbox_.vote_requests.push_back({peer.id, vote_request()});
    count_vote(options_.self, !unproven_);
  }
}

void Raft::doubt(bool abstain) {
  retire();
  role_ = Role::kFollower;
  leader_ = pending_grant_ = kNoNode;
  votes_ = proven_votes_ = 0;
  pending_answer_.reset();
  options_.lost = abstain;
  unproven_ = term_lost_ = true;
  proof_index_ = Index{};
}

void Raft::freeze() {
  retire();
  role_ = Role::kFollower;
  leader_ = pending_grant_ = kNoNode;
  pending_answer_.reset();
  frozen_ = true;
}

void Raft::on_term_bound(Term bound) {
  if (!std::exchange(term_lost_, false)) return;
  bound = std::min(bound, kTermMax);
  if (bound > hard_state_.term) become_follower(bound);
  if (hard_state_.vote != kNoNode || hard_state_.term == Term{}) return;
  // A vote for itself stands for the one that it may have given.
  hard_state_.vote = options_.self;
  outbox_.hard_state_changed = true;
}

void Raft::on_hole(Index first) {
  before_hole_ = first == Index{} ? kNoHole : first.prev();
  answered_index_ = std::min(answered_index_, before_hole_);
  if (pending_answer_) {
    Index& acknowledged = pending_answer_->reply.match_index;
    acknowledged = std::min(acknowledged, before_hole_);
  }
  if (unproven_) end_proof();
  if (role_ == Role::kLeader) {
    advance_commit();
  } else if (leader_ != kNoNode && acknowledged_index() > answered_index_) {
    answer_accepted();
  }
}

void Raft::on_link_up(NodeId id) {
  Peer* peer = find_peer(id);
  if (peer == nullptr) return;
  if (role_ == Role::kLeader) end_leaders_rest();
  peer->progress.on_link_up(log_.last_index());
  repeat_roll_call();
  // A request for a vote that went into the void need not wait for the next attempt.
  const bool asking = role_ == Role::kPreCandidate ||
                      (role_ == Role::kCandidate && durable_hard_state_ == hard_state_);
  if (asking) outbox_.vote_requests.push_back({id, vote_request()});
}

void Raft::on_link_down(NodeId id) {
  Peer* peer = find_peer(id);
  if (peer == nullptr) return;
  if (role_ == Role::kLeader) end_leaders_rest();  // are those that are left a majority?
  peer->progress.on_link_down();
  if (is_dormant() && !reaches_majority()) repeat_roll_call();
  close_roll_call();
}

void Raft::shrink_to_fit() {
  uncommitted_.shrink_to_fit();
  for (Peer& peer : peers_) peer.progress.shrink_to_fit();
  peers_.shrink_to_fit();
  configurations_.shrink_to_fit();
  options_.configurations = std::vector<ConfigurationAt>();
  if (outbox_.empty()) outbox_ = Outbox();
}

void Raft::trim_to(Index first) {
  SLUICE_CHECK(first <= commit_index_.next());
  log_.trim_to(first);
}

void Raft::set_inflight_bytes_max(std::uint64_t bytes) {
  options_.inflight_bytes_max = bytes;
  for (Peer& peer : peers_) peer.progress.set_bytes_max(bytes);
}

const Progress* Raft::progress(NodeId id) const {
  for (const Peer& peer : peers_) {
    if (peer.id == id) return &peer.progress;
  }
  return nullptr;
}

Raft::Peer* Raft::find_peer(NodeId id) {
  for (Peer& peer : peers_) {
    if (peer.id == id) return &peer;
  }
  return nullptr;
}

bool Raft::is_peer(NodeId id) const { return progress(id) != nullptr; }

bool Raft::plausible(Term term) const {
  if (term_lost_) return false;
  if (frozen_) return false;
  return term <= kTermMax && (term <= hard_state_.term || term - hard_state_.term <= kTermJumpMax);
}

/// Whatever waited to be said in the old term is not said any more.
void Raft::enter_term(Term term, NodeId vote) {
  SLUICE_CHECK(term > hard_state_.term);
  if (role_ == Role::kLeader) tell_end_of_leadership();
  const NodeId left = rest_.resting() && role_ == Role::kFollower ? leader_ : kNoNode;
  rest_.end();
  hard_state_ = {term, vote};
  outbox_.hard_state_changed = true;
  leader_ = term_leader_ = kNoNode;
  ++leaderless_terms_;
  pending_grant_ = kNoNode;
  transfer_.end_poll();
  dormancy_.rounds = 0;
  end_hurry();
  // What one leader's log was compared with says nothing about the next one's.
  verified_index_ = answered_index_ = proof_index_ = Index{};
  leader_begins_at_ = Index{};
  pending_answer_.reset();
  pending_refusal_.reset();
  if (left != kNoNode) refuse_stale_leader(left, {});
}

/// A higher term was seen (Raft §5.1). The election timer goes on unless this node led: otherwise a
/// candidate that cannot win would keep those silent that can.
void Raft::become_follower(Term term) {
  SLUICE_CHECK(term > hard_state_.term);
  if (role_ == Role::kLeader) {
    reset_election_timer();
    transfer_.on_leadership_ended();
    read_rounds_.reset();
    full_node_ = kNoNode;
  }
  enter_term(term, kNoNode);
  role_ = Role::kFollower;
  votes_ = proven_votes_ = 0;
  noop_due_ = false;
}

/// Gives up the leadership within the term. The term's vote stays given.
///
/// If nothing was committed in it, the others get longer and longer to do better. A node whose
/// links are slow can win votes within the election time-out of a candidate and yet hear from its
/// followers too late to stay: it would be elected again as soon as they may forget it, and whoever
/// is slow to hear of its term would always come second (S19).
void Raft::step_down() {
  SLUICE_CHECK(role_ == Role::kLeader);
  tell_end_of_leadership();
  read_rounds_.reset();  // a round under way would keep this node from resting
  role_ = Role::kFollower;
  leader_ = full_node_ = kNoNode;
  votes_ = proven_votes_ = 0;
  noop_due_ = false;
  reset_election_timer();
  if (!log_.has(commit_index_, hard_state_.term)) {
    fruitless_terms_ = std::min(fruitless_terms_ + 1, kFruitlessTermsMax);
    election_timeout_ <<= fruitless_terms_;
  }
}

void Raft::retire() {
  rest_.end();
  transfer_.stop_waiting();
  transfer_.forget_invitation();
  if (role_ == Role::kLeader) step_down();
}

/// Raft §5.2: drawn anew for each attempt, so that split votes are rare and resolve.
void Raft::reset_election_timer() {
  const std::uint64_t ticks_min = options_.election_timeout_ticks_min;
  election_elapsed_ = 0;
  election_timeout_ = hurry_ticks_ > 0 ? hurried_timeout() : ticks_min + random_.below(ticks_min);
  // A node alone has nobody to wait for.
  if (is_alone()) election_timeout_ = 1;
}

void Raft::count_stalled_tick() {
  // A full disk, or one that hangs with other groups' writes, makes no progress either, though
  // nothing of this group waits for it: what it has no room for was never appended (S36).
  const bool waiting = conditions_.storage_blocked || log_.last_index() > durable_index_ ||
                       durable_hard_state_ != hard_state_;
  stalled_ticks_ = waiting ? stalled_ticks_ + 1 : 0;
}

/// If no majority is much faster than this disk, no other node can do better.
bool Raft::disk_stalled() const { return stalled_ticks_ >= disk_ticks(2, 4); }

/// Also true for a group at rest, which counts no ticks.
bool Raft::disk_hangs() const {
  return disk_stalled() || (rest_.resting() && conditions_.storage_blocked);
}

void Raft::commit_to(Index index) {
  SLUICE_CHECK(index > commit_index_);
  SLUICE_CHECK(index <= log_.last_index());
  commit_index_ = index;
  fruitless_terms_ = 0;
  uncommitted_.commit(index);
  if (configurations_.size() > 1 || joint_) settle_configurations();
}

}  // namespace sluice::raft
