#include "tests/model/state_fold.h"

namespace sluice::raft {

void StateFold::stop_clocks(Raft& raft) {
  raft.election_elapsed_ = 0;
  raft.election_timeout_ = raft.options_.election_timeout_ticks_min;
  raft.ticks_since_leader_ = raft.options_.election_timeout_ticks_min;
  raft.heartbeat_elapsed_ = 0;
  raft.ticks_without_majority_ = 0;
  raft.stalled_ticks_ = 0;
  raft.fruitless_terms_ = raft.leaderless_terms_ = 0;
  raft.reads_.on_sent();
  for (Raft::Peer& peer : raft.peers_) {
    peer.abreast_ticks = 0;
    peer.progress.on_contact(/*disk_full=*/false);
  }
}

void StateFold::end_requests(Raft& raft) {
  for (Raft::Peer& peer : raft.peers_) {
    Progress& progress = peer.progress;
    progress.clear_window();
    progress.state_ = Progress::State::kReplicate;
    progress.probe_outstanding_ = progress.ask_only_ = progress.lacks_start_ = false;
    progress.heartbeat_due_ = progress.commit_due_ = false;
    progress.next_index_ = progress.held_index_.next();
    progress.sent_index_ = progress.held_index_;
    progress.commit_sent_ = Index{};
  }
}

bool StateFold::could_commit(Raft raft) {
  const Index before = raft.commit_index_;
  raft.advance_commit();
  return raft.commit_index_ > before;
}

void StateFold::add(model::Hash& hash, const Raft& raft) {
  hash.add(raft.hard_state_.term).add(raft.hard_state_.vote);
  hash.add(raft.durable_hard_state_.term).add(raft.durable_hard_state_.vote);
  hash.add(raft.commit_index_).add(raft.durable_index_);
  hash.add(static_cast<std::uint64_t>(raft.role_)).add(raft.leader_).add(raft.term_leader_);
  hash.add(raft.verified_index_).add(raft.answered_index_);
  hash.add(raft.unsettled_from_ ? raft.unsettled_from_->value() + 1 : 0);
  add_answer(hash, raft.pending_answer_);
  add_answer(hash, raft.pending_refusal_);
  hash.add(raft.pending_grant_);
  hash.add(std::uint64_t{raft.transfer_.invited()} | std::uint64_t{raft.transfer_.declines()} << 1 |
           std::uint64_t{raft.unproven_} << 2 |
           std::uint64_t{raft.transfer_.poll_ticks_left_} << 3);
  hash.add(std::uint64_t{raft.abstains()} | std::uint64_t{raft.term_lost_} << 1 |
           std::uint64_t{raft.suspicion_ != nullptr} << 2);
  hash.add(raft.proof_index_).add(raft.before_hole_);
  hash.add(raft.disk_needed_until_ > raft.durable_index_ ? raft.disk_needed_until_ : Index{});
  hash.add(raft.reads_.asked()).add(raft.reads_.answered()).add(raft.reads_.index());
  hash.add(raft.read_rounds_.number());
  for (const ConfigurationAt& each : raft.configurations_) {
    hash.add(each.index);
    add_configuration(hash, each.configuration);
  }
  // What a candidate or a leader keeps begins anew with each candidacy and each term.
  const bool stands = raft.role_ == Role::kCandidate || raft.role_ == Role::kPreCandidate;
  if (stands) {
    hash.add(renamed(hash, raft, raft.votes_)).add(renamed(hash, raft, raft.proven_votes_));
  }
  const bool leads = raft.role_ == Role::kLeader;
  if (leads) {
    hash.add(std::uint64_t{raft.noop_due_} | std::uint64_t{raft.read_rounds_.under_way()} << 1 |
             std::uint64_t{raft.read_rounds_.questions_wait_} << 2);
    if (raft.configuration_due_) add_configuration(hash, *raft.configuration_due_);
    hash.add(raft.transfer_.to()).add(raft.transfer_.under_way() ? raft.transfer_.ticks() : 0);
    hash.add(raft.read_rounds_.index());
    add_reads(hash, raft.read_rounds_.own_);
  }
  std::uint64_t peers = 0;  // in any order
  for (const Raft::Peer& peer : raft.peers_) {
    model::Hash each(hash.renaming());
    each.add(peer.id).add(std::uint64_t{peer.progress.link_up()});
    if (leads) {
      each.add(peer.declines_ticks);
      add_progress(each, peer.progress);
      add_reads(each, peer.reads);
    }
    peers += each.value();
  }
  hash.add(peers);
}

void StateFold::add_progress(model::Hash& hash, const Progress& progress) {
  hash.add(std::uint64_t{progress.state_ == Progress::State::kProbe} |
           std::uint64_t{progress.regressed_} << 1 | std::uint64_t{progress.unconfirmed_} << 2 |
           std::uint64_t{progress.probe_outstanding_} << 3 |
           std::uint64_t{progress.ask_only_} << 4 | std::uint64_t{progress.lacks_start_} << 5 |
           std::uint64_t{progress.heartbeat_due_} << 6);
  hash.add(progress.match_index_).add(progress.held_index_).add(progress.next_index_);
  hash.add(progress.sent_index_).add(progress.commit_sent_);
  for (std::size_t i = 0; i < progress.window_.size(); ++i) {
    hash.add(progress.window_[i].last_index);
  }
}

void StateFold::add_reads(model::Hash& hash, const ReadQuestions& reads) {
  hash.add(reads.asked).add(reads.in_round).add(reads.confirmed);
  hash.add(reads.answered).add(reads.answer);
}

void StateFold::add_answer(model::Hash& hash, const std::optional<Raft::PendingAnswer>& answer) {
  if (!answer) {
    hash.add(std::uint64_t{0});
    return;
  }
  const AppendReply& reply = answer->reply;
  hash.add(answer->to).add(reply.term).add(std::uint64_t{reply.rejected});
  hash.add(reply.match_index).add(reply.rejected_index).add(reply.hint_index).add(reply.hint_term);
}

void StateFold::add_configuration(model::Hash& hash, const Configuration& configuration) {
  hash.add(configuration.voters).add(configuration.outgoing).add(configuration.learners);
  hash.add(std::uint64_t{configuration.demand.any()});
}

std::uint64_t StateFold::renamed(const model::Hash& hash, const Raft& raft, Raft::NodeSet nodes) {
  std::uint64_t set = (nodes & Raft::kSelf) != 0 ? 1u : 0u;
  for (std::size_t i = 0; i < raft.peers_.size(); ++i) {
    if ((nodes & (Raft::NodeSet{1} << i)) != 0) {
      set |= std::uint64_t{1} << hash.renaming()(raft.peers_[i].id);
    }
  }
  return set;
}

}  // namespace sluice::raft
