// Linearizable reads without a write (dissertation §6.4).
//
// A leader does not know by itself that it leads still. So it notes its commit index, asks a
// majority whether its term is their newest, and if so, nobody can have acknowledged anything above
// that index before it asked. Each node asks one question at a time, for all of its readers; the
// leader answers all questions that wait in one round.
#include <algorithm>
#include <utility>

#include "engine/raft/raft.h"

namespace sluice::raft {

std::uint64_t Raft::ask_read_index() {
  const bool waits_for_answer = reads_asked_ != reads_answered_;
  ++reads_asked_;
  // A question that was sent before must not answer this reader. The next one goes out with the
  // answer.
  if (!waits_for_answer) send_question();
  return reads_asked_;
}

void Raft::send_question() {
  ticks_since_question_ = 0;
  if (role_ == Role::kLeader) {
    take_question(options_.self, own_reads_, reads_asked_);
  } else if (leader_ != kNoNode) {
    say(leader_,
        {.kind = Control::Kind::kAskReadIndex, .term = hard_state_.term, .number = reads_asked_});
  }
}

void Raft::note_read_index(std::uint64_t number, Index index) {
  if (number <= reads_answered_ || number > reads_asked_) return;  // late, or twice
  reads_answered_ = number;
  read_index_ = std::max(read_index_, index);
  if (reads_asked_ != reads_answered_) send_question();
}

/// Needs nothing durable: it promises nothing, and a vote that was given in a later term would be
/// known here, also after a crash.
void Raft::confirm(NodeId leader, std::uint64_t round) {
  if (leader_ != leader) return;
  say(leader, {.kind = Control::Kind::kConfirmed, .term = hard_state_.term, .number = round});
}

void Raft::on_confirmed(Peer& peer, std::uint64_t round) {
  if (role_ != Role::kLeader || round != read_round_) return;
  peer.reads.confirmed = round;
  end_read_round();
}

void Raft::take_question(NodeId from, ReadQuestions& reads, std::uint64_t number) {
  if (number == reads.in_round) return;  // asked again, and being answered
  if (number == reads.answered) {
    // The answer was lost, or is on its way. It stays right.
    say(from, {.kind = Control::Kind::kReadIndex,
               .term = hard_state_.term,
               .number = number,
               .index = reads.answer});
    return;
  }
  reads.asked = number;
  questions_wait_ = true;
  start_read_round();
}

void Raft::start_read_round() {
  if (role_ != Role::kLeader || round_under_way_ || !questions_wait_) return;
  // Until an entry of its own term is committed, a leader may not know how much its predecessors
  // acknowledged. advance_commit() calls again.
  if (!log_.has(commit_index_, hard_state_.term)) return;
  questions_wait_ = false;
  const auto include = [](ReadQuestions& reads) {
    reads.in_round = reads.asked;
    reads.asked = 0;
  };
  include(own_reads_);
  for (Peer& peer : peers_) include(peer.reads);
  round_under_way_ = true;
  if (resting_) heartbeat_elapsed_ = 0;
  round_index_ = commit_index_;
  ++read_round_;
  end_read_round();
  if (round_under_way_) send_confirms();
}

void Raft::send_confirms() {
  for (const Peer& peer : peers_) {
    if (peer.seats == 0 || peer.reads.confirmed == read_round_) continue;
    say(peer.id,
        {.kind = Control::Kind::kConfirm, .term = hard_state_.term, .number = read_round_});
  }
}

/// If a majority has confirmed the round: answers its questions, and starts the next one.
void Raft::end_read_round() {
  if (!round_under_way_) return;
  NodeSet confirmed = kSelf;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    if (peers_[i].reads.confirmed == read_round_) confirmed |= NodeSet{1} << i;
  }
  if (!is_majority(confirmed)) return;
  round_under_way_ = false;
  for (Peer& peer : peers_) {
    if (peer.reads.in_round == 0) continue;
    peer.reads.answered = std::exchange(peer.reads.in_round, 0);
    peer.reads.answer = round_index_;
    // Its readers wait until it knows that this index is committed.
    const bool follows = peer.progress.state() == Progress::State::kReplicate;
    if (follows && peer.progress.commit_sent() < round_index_) peer.progress.mark_commit_due();
    say(peer.id, {.kind = Control::Kind::kReadIndex,
                  .term = hard_state_.term,
                  .number = peer.reads.answered,
                  .index = round_index_});
  }
  const Index index = round_index_;
  const std::uint64_t own = std::exchange(own_reads_.in_round, 0);
  if (own != 0) note_read_index(own, index);
  start_read_round();
}

}  // namespace sluice::raft
