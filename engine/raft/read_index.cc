// Linearizable reads without a write (dissertation §6.4).
//
// A leader does not know by itself that it leads still. So it notes its commit index, asks a
// majority whether its term is their newest, and if so, nobody can have acknowledged anything above
// that index before it asked. Each node asks one question at a time, for all of its readers; the
// leader answers all questions that wait in one round.
#include <utility>

#include "engine/raft/raft.h"

namespace sluice::raft {

std::uint64_t Raft::ask_read_index() {
  if (dormancy_.is_allowed) need_leader();
  if (reads_.ask()) send_question();
  return reads_.asked();
}

void Raft::send_question() {
  reads_.on_sent();
  if (role_ == Role::kLeader) {
    take_question(options_.self, read_rounds_.own(), reads_.asked());
  } else if (leader_ != kNoNode) {
    say(leader_,
        {.kind = Control::Kind::kAskReadIndex, .term = hard_state_.term, .number = reads_.asked()});
  }
}

void Raft::note_read_index(std::uint64_t number, Index index) {
  if (reads_.on_answer(number, index)) send_question();
}

/// Needs nothing durable: it promises nothing, and a vote that was given in a later term would be
/// known here, also after a crash.
void Raft::confirm(NodeId leader, std::uint64_t round) {
  if (leader_ != leader) return;
  say(leader, {.kind = Control::Kind::kConfirmed, .term = hard_state_.term, .number = round});
}

void Raft::on_confirmed(Peer& peer, std::uint64_t round) {
  if (role_ != Role::kLeader || round != read_rounds_.number()) return;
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
  read_rounds_.queue(reads, number);
  start_read_round();
}

void Raft::start_read_round() {
  if (role_ != Role::kLeader || !read_rounds_.is_due()) return;
  // Until an entry of its own term is committed, a leader may not know how much its predecessors
  // acknowledged. advance_commit() calls again.
  if (!log_.has(commit_index_, hard_state_.term)) return;
  read_rounds_.begin(commit_index_);
  for (Peer& peer : peers_) peer.reads.join_round();
  if (rest_.resting()) heartbeat_elapsed_ = 0;
  end_read_round();
  if (read_rounds_.under_way()) send_confirms();
}

void Raft::send_confirms() {
  for (const Peer& peer : peers_) {
    if (peer.seats == 0 || read_rounds_.is_confirmed_by(peer.reads)) continue;
    say(peer.id, {.kind = Control::Kind::kConfirm,
                  .term = hard_state_.term,
                  .number = read_rounds_.number()});
  }
}

/// If a majority has confirmed the round: answers its questions, and starts the next one.
void Raft::end_read_round() {
  if (!read_rounds_.under_way()) return;
  NodeSet confirmed = kSelf;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    if (read_rounds_.is_confirmed_by(peers_[i].reads)) confirmed |= bit_of(i);
  }
  if (!is_majority(confirmed)) return;
  const std::uint64_t own = read_rounds_.end();
  const Index index = read_rounds_.index();
  for (Peer& peer : peers_) {
    if (peer.reads.in_round == 0) continue;
    peer.reads.answered = std::exchange(peer.reads.in_round, 0);
    peer.reads.answer = index;
    // Its readers wait until it knows that this index is committed.
    const bool follows = peer.progress.state() == Progress::State::kReplicate;
    if (follows && peer.progress.commit_sent() < index) peer.progress.mark_commit_due();
    say(peer.id, {.kind = Control::Kind::kReadIndex,
                  .term = hard_state_.term,
                  .number = peer.reads.answered,
                  .index = index});
  }
  if (own != 0) note_read_index(own, index);
  start_read_round();
}

}  // namespace sluice::raft
