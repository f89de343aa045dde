// Handing over the leadership (dissertation §3.10), for a planned stop or a better place.
#include <algorithm>

#include "engine/raft/raft.h"
#include "wire/check.h"

namespace sluice::raft {

Result<void> Raft::transfer_leadership(NodeId to) {
  if (role_ != Role::kLeader) return fail(Errc::kNotLeader);
  const Peer* const peer = find_peer(to);
  if (peer == nullptr || (peer->seats & kVoter) == 0) return fail(Errc::kInvalidRequest);
  if (!follows_closely(*peer) || configuration_due_ || noop_due_ || transfer_.under_way()) {
    return fail(Errc::kOverloaded);
  }
  end_leaders_rest();
  transfer_.begin(to);
  hand_over_if_ready();
  return {};
}

bool Raft::follows_closely(const Peer& peer) const {
  const Progress& progress = peer.progress;
  return (peer.seats & kVoter) != 0 && progress.link_up() && !progress.regressed() &&
         progress.state() == Progress::State::kReplicate && peer.declines_ticks == 0 &&
         progress.ticks_since_contact() < options_.election_timeout_ticks_min;
}

NodeId Raft::successor() const {
  const Progress* best = nullptr;
  NodeId node;
  for (const Peer& peer : peers_) {
    const Progress& progress = peer.progress;
    if (!follows_closely(peer) || progress.counted_index() == Index{}) continue;
    // One with a full disk only if there is no other.
    const bool better = best == nullptr || (best->disk_full() && !progress.disk_full()) ||
                        (best->disk_full() == progress.disk_full() &&
                         progress.counted_index() > best->counted_index());
    if (!better) continue;
    best = &progress;
    node = peer.id;
  }
  return node;
}

/// The successor writes the last entries, and then its vote. Only then does this node hear of it.
std::uint64_t Raft::transfer_ticks_max() const { return disk_ticks(1, 6); }

void Raft::tick_transfer() {
  transfer_.tick(transfer_ticks_max());
  if (transfer_.under_way()) hand_over_if_ready();  // again: the message may have been lost
}

/// The successor's log must be complete, or it would lose the election that it is asked for.
///
/// And this node's log must be committed, if that is possible soon: once it leads no more, it
/// cannot tell clients what became of their entries.
void Raft::hand_over_if_ready() {
  SLUICE_CHECK(role_ == Role::kLeader);
  if (progress(transfer_.to())->counted_index() < log_.last_index()) return;
  const bool patient = transfer_.ticks() < transfer_ticks_max() / 2;
  if (commit_index_ < log_.last_index() && patient) return;
  say(transfer_.to(),
      {.kind = Control::Kind::kTimeoutNow, .term = hard_state_.term, .index = log_.last_index()});
}

/// TimeoutNow. Only the leader of this very term may ask: a request that comes late would end the
/// leadership of somebody who does not wish it.
///
/// A majority must want this node first. Otherwise one that reaches nobody but the leader would end
/// its term and win nothing (S19). This poll is a pre-vote in which nobody protects the leader.
void Raft::campaign_at_once(NodeId from, const Control& request) {
  if (role_ != Role::kFollower || leader_ != from || request.term != hard_state_.term) return;
  if (transfer_.declines() || disk_hangs() || !may_campaign()) return decline();
  // As in tick_election(). The leader asks again.
  if (durable_hard_state_ != hard_state_) return;
  rest_.end();
  if (transfer_.on_invited(std::max(2U, options_.election_timeout_ticks_min / 4))) {
    votes_ = proven_votes_ = 0;
  }
  count_vote(options_.self, !unproven_);  // each time: follow() forgets it
  if (role_ == Role::kCandidate) return;  // it is the only voter
  for (const Peer& peer : peers_) outbox_.vote_requests.push_back({peer.id, vote_request()});
}

void Raft::tick_poll() {
  if (transfer_.tick_poll() && leader_ != kNoNode) decline();
}

void Raft::decline() { say(leader_, {.kind = Control::Kind::kDecline, .term = hard_state_.term}); }

void Raft::on_declined(Peer& from) {
  if (role_ != Role::kLeader) return;
  from.declines_ticks = 4 * options_.election_timeout_ticks_min;
  if (transfer_.to() == from.id) transfer_.cancel();
}

void Raft::ask_leadership() {
  if (role_ != Role::kFollower || leader_ == kNoNode) return;
  say(leader_, {.kind = Control::Kind::kAskLeadership, .term = hard_state_.term});
}

void Raft::offer_leadership(const Peer& to) {
  if (role_ != Role::kLeader) return;
  // Time does not pass at rest, and whoever rests has everything.
  if (!rest_.resting() && to.abreast_ticks < abreast_ticks_min()) {
    return;
  }
  (void)transfer_leadership(to.id);
}

/// Everything that is committed was sent to it, and little is on its way. Clients wait until the
/// successor holds the whole log, so nobody else is worth a transfer that is not necessary.
bool Raft::is_abreast(const Peer& peer) const {
  return follows_closely(peer) && peer.progress.next_index() > commit_index_ &&
         peer.progress.inflight_bytes() <= options_.inflight_bytes_max / 8;
}

}  // namespace sluice::raft
