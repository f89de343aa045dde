// After a leader whose process has ended. An election time-out tells a dead leader from a slow one.
// If the leader's machine says that the process is gone, its followers need not wait: they hurry.
//
// The report may be wrong, or reach only some nodes. Safety does not depend on time. For liveness:
//   1. A node that hurries asks for pre-votes as usual. Voters that still hear the leader refuse.
//      So a wrong report on a minority changes nothing.
//   2. Those voters may get the report a moment later. So the node asks again, with growing pauses,
//      until each normal time-out would have ended.
//   3. A new term or a word from a leader ends the hurry. A real election has its normal time.
//
// The node that should lead a new group hurries in the same way: there is no leader to wait for.
#include "engine/raft/raft.h"

namespace sluice::raft {
namespace {
constexpr std::uint64_t kHurryTimeouts = 2;
}  // namespace

void Raft::on_node_gone(NodeId node) {
  if (role_ == Role::kLeader || leader_ != node || transfer_.polls()) return;
  end_followers_rest(0);
  leader_ = kNoNode;
  begin_hurry();
}

/// A node that lacks the group drops the request. The pauses stay below the shortest time-out, so
/// it is asked again before it would campaign itself.
void Raft::hurry_first_election() {
  if (hard_state_.term == Term{} && hurry_ticks_ == 0) begin_hurry();
}

void Raft::begin_hurry() {
  made_way_ = false;
  hurry_ticks_ = kHurryTimeouts * options_.election_timeout_ticks_min;
  reset_election_timer();
}

std::uint64_t Raft::hurried_timeout() {
  const std::uint64_t passed = kHurryTimeouts * options_.election_timeout_ticks_min - hurry_ticks_;
  // Only one node hurries the first election, so it need not avoid a rival.
  const bool has_rivals = hard_state_.term != Term{};
  const std::uint64_t ticks =
      1 + (has_rivals ? random_.below(options_.heartbeat_ticks) : 0) + passed / 2;
  return ticks_left_for_voters() > 0 ? std::min(ticks, ticks_left_for_voters()) : ticks;
}

std::uint64_t Raft::ticks_left_for_voters() const {
  const std::uint64_t ticks_max = options_.election_timeout_ticks_min / 2;
  const bool is_first = hard_state_.term == Term{} && hurry_ticks_ > 0;
  return is_first ? ticks_max - std::min(ticks_since_leader_, ticks_max) : 0;
}

/// A voter that misses the first election hears of the leader only with a later heartbeat, and
/// cannot name it to clients until then. So all connected voters get half a time-out to answer.
bool Raft::awaits_voters() const {
  if (ticks_left_for_voters() == 0) return false;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    const bool has_granted = (votes_ & bit_of(i)) != 0;
    if (peers_[i].seats != 0 && peers_[i].progress.link_up() && !has_granted) return true;
  }
  return false;
}

/// The time-outs of nodes that hurry are close, so their requests often cross. If each granted the
/// other's, they would split the votes. Of two with equal logs, the lower number goes on.
bool Raft::ranks_before(NodeId rival, const VoteRequest& request) const {
  return role_ == Role::kPreCandidate && options_.self < rival &&
         request.last_term == log_.last_term() && request.last_index == log_.last_index();
}

/// It refuses the other only for a moment: its own requests may reach nobody.
bool Raft::goes_before(NodeId rival, const VoteRequest& request) const {
  return hurry_ticks_ > 0 && election_elapsed_ < options_.heartbeat_ticks &&
         ranks_before(rival, request);
}

/// This node has granted a pre-vote, and the other one gets the time to begin its election. Once:
/// a node that cannot win must not keep those silent that can. And never both of two.
void Raft::make_way(NodeId rival, const VoteRequest& request) {
  if (hurry_ticks_ == 0 || ranks_before(rival, request) || std::exchange(made_way_, true)) return;
  role_ = Role::kFollower;
  votes_ = proven_votes_ = 0;
  reset_election_timer();
  election_timeout_ += options_.heartbeat_ticks;
}

}  // namespace sluice::raft
