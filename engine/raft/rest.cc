// Groups at rest: while nothing is asked of a group, it sends nothing and needs no ticks.
//
// A leader whose followers hold its whole log, and know that it is committed, says so once: "rest".
// From then on the connection between the two nodes stands for its heartbeats, of all groups at
// once. The caller watches that connection and reports the silence of the leader's node.
//
// What makes this safe is that nothing depends on it: votes, commits and read indexes need a
// majority as before. What makes it live is that whoever is not content ends the rest:
//   1. Every message about the group, but those of reads, ends the rest of its receiver.
//   2. A follower that leaves the rest, and was not told so by its leader, tells the leader: that
//      one sends heartbeats again, or learns that it is the leader of the past.
//   3. A leader that leads no more tells its followers. Nobody else might notice: they would take
//      its node's life for that of their leader.
//
// A learner may lack entries, because thousands of groups wait for their turn to send it some. It
// rests where its log ends. Then:
//   4. Entries or a log start that leave for it end the leader's rest, since they may be lost.
//
// Among many groups, most pause between their entries, and ticks and heartbeats would cost more
// than the entries. So a leader rests early there: with the first tick at which all have
// acknowledged its proposals, and "rest" tells them of the commit. Then:
//   5. Only a proposal allows an early rest. A follower that refuses to rest needs a heartbeat, and
//      would otherwise get the next "rest" in its place, again and again.
#include <algorithm>

#include "engine/raft/raft.h"

namespace sluice::raft {
namespace {

/// It has confirmed all that was sent on this connection, has heard that it is behind, and has
/// room.
bool awaits_entries(const Progress& progress, Index last) {
  return progress.commit_sent() == last && progress.state() == Progress::State::kReplicate &&
         progress.inflight_requests() == 0 &&
         progress.next_index() == progress.held_index().next() &&
         progress.counted_index() == progress.held_index() && !progress.disk_full();
}

}  // namespace

/// Once per tick, for a leader.
void Raft::rest_if_calm() {
  const bool early = conditions_.many_groups && rest_.has_proposed() &&
                     !(conditions_.crowded && expects_entries());
  if (!rest_.allowed() || !is_calm(/*tells_commit=*/early)) {
    rest_.end_calm();
    return;
  }
  if (!early && !rest_.count_calm_tick(options_.election_timeout_ticks_min)) return;
  rest_.begin_as_leader();
  pause_ticks_ = options_.heartbeat_ticks;  // no ticks count this pause
  for (Peer& peer : peers_) {
    if (!peer.progress.link_up()) continue;
    // Few ticks pass between early rests, and this one has kept up.
    if (early && is_abreast(peer))
      peer.abreast_ticks = std::max(peer.abreast_ticks, abreast_ticks_min());
    const Index held = peer.progress.held_index();
    say(peer.id, {.kind = Control::Kind::kRest, .term = hard_state_.term, .index = held});
    // It stands for a heartbeat that is due, which would end the rest again.
    peer.progress.on_empty_sent(held, commit_index_);
  }
}

/// Nothing is under way, and each voter that can be reached has everything. Who cannot be reached
/// keeps nobody awake: when it comes back, on_link_up() does.
/// tells_commit: the followers need not have heard yet that everything is committed.
bool Raft::is_calm(bool tells_commit) const {
  const Index last = log_.last_index();
  if (commit_index_ != last || durable_index_ != last || joint_) return false;
  if (unproven_ || noop_due_ || configuration_due_ || read_rounds_.under_way()) return false;
  // A slow disk is blocked for a moment again and again. One that hangs makes this leader step
  // down, which needs ticks.
  if (stalled_ticks_ >= options_.election_timeout_ticks_min / 2) return false;
  if (transfer_.under_way()) return false;
  // Clients are refused until a majority has room: the next answers say when.
  if (full_node_ != kNoNode) return false;
  NodeSet reached = kSelf;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    const Progress& progress = peers_[i].progress;
    if (peers_[i].declines_ticks > 0) return false;
    if (!progress.link_up()) continue;
    if (conditions_.disk_full && !progress.disk_full()) return false;  // it leads better
    const bool has_everything =
        progress.state() == Progress::State::kReplicate && progress.counted_index() == last &&
        (tells_commit || progress.commit_sent() == last) && progress.inflight_requests() == 0;
    if (!has_everything && peers_[i].seats == 0 && awaits_entries(progress, last)) continue;
    if (!has_everything) return false;
    reached |= bit_of(i);
  }
  return is_majority(reached);
}

/// The next heartbeats leave with the next tick.
void Raft::end_leaders_rest() {
  if (!rest_.end()) return;
  rest_.end_calm();
  heartbeat_elapsed_ = options_.heartbeat_ticks;
}

void Raft::tell_end_of_leadership() {
  if (!rest_.allowed()) return;
  for (const Peer& peer : peers_) {
    say(peer.id, {.kind = Control::Kind::kWake, .term = hard_state_.term});
  }
}

/// A heartbeat after which none follow.
void Raft::rest_under(NodeId leader, const Control& control) {
  if (!plausible(control.term)) return;
  if (control.term < hard_state_.term) {
    return refuse_stale_leader(leader, {.term = control.term, .prev_index = control.index});
  }
  follow(leader, control.term);
  const Index last = log_.last_index();
  const bool agrees = control.index == last && verified_index_ == last && durable_index_ == last &&
                      durable_hard_state_ == hard_state_ && !unproven_;
  if (!agrees) return answer_rejected(control.index, control.term);
  if (commit_index_ < last) commit_to(last);
  rest_.begin_as_follower();
}

/// silent_ticks: since the leader was last heard.
void Raft::end_followers_rest(std::uint64_t silent_ticks) {
  if (role_ == Role::kLeader || is_dormant() || !rest_.end()) return;
  ticks_since_leader_ = election_elapsed_ = silent_ticks;
  // Index 0 is no answer to anything that the leader asked.
  refuse_stale_leader(leader_, {});
}

void Raft::on_node_silent(NodeId node, std::uint64_t silent_ticks) {
  if (leader_ == node) end_followers_rest(silent_ticks);
}

/// Skipped ticks do not count, so they delay the time-outs. A leader skips some once after a
/// proposal, and a follower twice after a message of its leader. A follower that comes from its
/// rest takes both at once: its leader's next "rest" then arrives before its first tick.
std::uint32_t Raft::ticks_to_skip() const {
  const bool waits = hurry_ticks_ > 0 || transfer_.polls() || reads_.waits() || unproven_ ||
                     conditions_.storage_blocked || stalled_ticks_ > 1;
  if (waits) return 0;
  const std::uint32_t ticks =
      std::min(options_.heartbeat_ticks - 1, options_.election_timeout_ticks_min / 8);
  if (role_ == Role::kLeader) return pause_ticks_ == 0 && !conditions_.followers_apply ? ticks : 0;
  const bool has_heard =
      leader_ != kNoNode && ticks_since_leader_ <= 1 && patience_with_leader_.is_whole();
  if (!has_heard || rest_.awake_ticks() == 1) return 0;
  return rest_.awake_ticks() == 0 ? 2 * ticks : ticks;
}

/// Only what waits for an answer needs the time.
void Raft::tick_at_rest() {
  if (role_ == Role::kLeader) {
    // A majority should have confirmed the leadership long ago.
    if (read_rounds_.under_way() && ++heartbeat_elapsed_ >= options_.heartbeat_ticks)
      end_leaders_rest();
  } else if (reads_.tick(options_.heartbeat_ticks)) {
    send_question();
  }
}

}  // namespace sluice::raft
