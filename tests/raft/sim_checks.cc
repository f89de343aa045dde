// The promises of Raft, asked of the simulated cluster after each step.
#include <algorithm>

#include "engine/raft/quorum.h"
#include "tests/raft/sim_cluster.h"

namespace sluice::raft::sim {

namespace {

bool holds(const std::vector<Batch>& batches, Index last_index, std::uint64_t chain) {
  for (auto batch = batches.rbegin(); batch != batches.rend(); ++batch) {
    if (batch->info.last_index() < last_index) return false;
    if (batch->info.last_index() == last_index) return batch->chain == chain;
  }
  return false;
}

}  // namespace

void Cluster::fail(std::size_t node, const std::string& what) {
  if (!failure_.empty()) return;
  failure_ = "round " + std::to_string(now_) + ", node " + std::to_string(node + 1) + ": " + what +
             standing();
}

namespace {
std::string names(const std::vector<NodeId>& nodes) {
  std::string text;
  for (const NodeId node : nodes) text += (text.empty() ? "" : ",") + std::to_string(node.value());
  return text;
}
}  // namespace

std::string Cluster::standing() const {
  std::string lines;
  for (std::size_t node = 0; node < size_; ++node) {
    const Raft* const raft = nodes_[node].raft.get();
    if (raft == nullptr) continue;
    lines += "\n  node " + std::to_string(node + 1) +
             (raft->role() == Role::kLeader ? " leads" : " follows") + ", term " +
             std::to_string(raft->term().value()) + ", log " +
             std::to_string(raft->log().first_index().value()) + ".." +
             std::to_string(raft->log().last_index().value()) + ", durable " +
             std::to_string(raft->durable_index().value()) + ", committed " +
             std::to_string(raft->commit_index().value());
    const auto& [index, members] = raft->configuration();
    lines += ", voters " + names(members.voters) + " from " + std::to_string(index.value());
    if (members.joint()) lines += ", outgoing " + names(members.outgoing);
    if (!members.learners.empty()) lines += ", learners " + names(members.learners);
    for (std::size_t other = 0; raft->role() == Role::kLeader && other < size_; ++other) {
      const Progress* const progress = raft->progress(id(other));
      if (progress == nullptr) continue;  // this node, or no member
      lines += "; " + std::to_string(other + 1) + " at " +
               std::to_string(progress->match_index().value()) + " next " +
               std::to_string(progress->next_index().value()) +
               (progress->link_up() ? "" : " (no link)");
    }
  }
  return lines;
}

void Cluster::check(std::size_t node) {
  Node& self = nodes_[node];
  const Raft& raft = *self.raft;
  if (const char* broken = self.invariants.check(raft)) fail(node, broken);

  const Index last_index =
      self.log.empty() ? raft.log().first_index().prev() : self.log.back().info.last_index();
  if (raft.log().last_index() != last_index) fail(node, "Raft's view of the log differs from it");

  if (raft.role() == Role::kLeader && self.role != Role::kLeader) check_new_leader(node);
  if (raft.role() != Role::kLeader && self.role == Role::kLeader) ++coverage_.step_downs;
  // One that commits the configuration without it stops leading in the same step.
  const bool leads = raft.role() == Role::kLeader || self.role == Role::kLeader;
  self.role = raft.role();
  const bool rests = raft.role() == Role::kLeader && raft.at_rest();
  if (rests && !self.rests) ++coverage_.rests;
  self.rests = rests;
  check_commits(node, leads);
  check_reads(node);

  // No disk forgets what it reported here. Over links in order, nothing may look as if one had.
  for (std::size_t other = 0; other < size_ && faults_.tcp && !faults_.weak; ++other) {
    const Progress* const progress = raft.progress(id(other));
    if (raft.role() == Role::kLeader && progress != nullptr && progress->regressed()) {
      fail(node, "takes a sound follower for one that lost its log");
    }
  }
}

/// Election Safety (§5.2) and Leader Completeness (§5.4).
void Cluster::check_new_leader(std::size_t node) {
  const Raft& raft = *nodes_[node].raft;
  ++coverage_.elections;
  if (transfer_ == std::pair(raft.term().prev(), id(node))) ++coverage_.transfers;
  const auto [known, first] = leader_of_term_.emplace(raft.term().value(), node);
  if (!first && known->second != node) fail(node, "a second leader in one term");
  check_log(node);
  for (const auto& [first_index, entry] : committed_) {
    if (entry.last_index < raft.log().first_index()) continue;
    // A leader of the past may hear late that it was elected.
    if (entry.committed_in >= raft.term()) continue;
    if (!holds(nodes_[node].log, entry.last_index, entry.chain)) {
      fail(node, "a leader without the committed entry " + std::to_string(first_index.value()));
    }
  }
}

/// State Machine Safety (§5.4.3), and that a majority of disks holds what is committed first.
void Cluster::check_commits(std::size_t node, bool leads) {
  Node& self = nodes_[node];
  const Index commit_index = self.raft->commit_index();
  if (commit_index == self.checked_commit) return;
  for (const Batch& batch : self.log) {
    if (batch.info.last_index() <= self.checked_commit) continue;
    if (batch.info.first_index > commit_index) break;
    if (batch.info.last_index() > commit_index) fail(node, "half a batch is committed");
    const Committed entry{batch.info.term, batch.chain, batch.info.last_index(), self.raft->term()};
    const auto [known, first] = committed_.emplace(batch.info.first_index, entry);
    if (!first) {
      if (known->second.chain != batch.chain) fail(node, "two entries committed at one index");
      continue;
    }
    ++coverage_.commits;
    acknowledged_ = std::max(acknowledged_, entry.last_index);
    const bool is_only_voter =
        self.raft->configuration().configuration.voters == std::vector{id(node)};
    if (!leads && !(is_idle_ && is_only_voter)) fail(node, "a follower commits before any leader");
    if (!majority_holds(self.raft->configuration().configuration, entry.last_index, entry.chain)) {
      fail(node, "committed without a majority of disks");
    }
  }
  self.checked_commit = commit_index;
}

/// Linearizable reads (dissertation §6.4): a reader sees everything that was acknowledged before it
/// asked.
void Cluster::check_reads(std::size_t node) {
  Node& self = nodes_[node];
  std::erase_if(self.reads, [&](const Read& read) {
    if (read.question > self.raft->reads_answered()) return false;
    ++coverage_.reads;
    if (self.raft->read_index() < read.acknowledged) fail(node, "a stale read");
    return true;
  });
}

/// Log Matching (§5.3): an index and a term determine everything up to there. And the terms that
/// Raft keeps are those of the log.
void Cluster::check_log(std::size_t node) {
  const Node& self = nodes_[node];
  for (const Batch& batch : self.log) {
    if (self.raft->log().term_at(batch.info.last_index()) != batch.info.term) {
      fail(node, "Raft's view of the terms differs from the log");
    }
    const auto key = std::pair(batch.info.last_index().value(), batch.info.term.value());
    const auto [known, first] = chain_at_.emplace(key, batch.chain);
    if (!first && known->second != batch.chain) fail(node, "equal index and term, different logs");
  }
}

/// What leaves a node must be on its disk: the term it names, the vote it gives, the entries it
/// acknowledges. Refused votes and pre-votes promise nothing.
void Cluster::check_sent(std::size_t from, std::size_t to, const Message& message) {
  const Disk& disk = nodes_[from].disk;
  const HardState& durable = disk.hard_state();
  const auto vote_is_durable = [&](Term term, NodeId vote) {
    return durable.term > term || durable == HardState{term, vote};
  };
  switch (message.kind) {
    case Kind::kVoteRequest: {
      const VoteRequest& request = message.vote_request;
      if (request.pre_vote) return;
      if (!vote_is_durable(request.term, id(from))) fail(from, "campaigns before it is durable");
      return;
    }
    case Kind::kVoteReply: {
      const VoteReply& reply = message.vote_reply;
      if (!reply.granted || reply.pre_vote) return;
      if (!vote_is_durable(reply.term, id(to))) fail(from, "votes before it is durable");
      const auto key = std::pair(reply.term.value(), from);
      const auto [known, first] = vote_of_term_.emplace(key, id(to));
      if (!first && known->second != id(to)) fail(from, "votes twice in a term");
      return;
    }
    case Kind::kAppendRequest:
      if (durable.term < message.append_request.term) fail(from, "leads before it is durable");
      return;
    case Kind::kAppendReply: {
      const AppendReply& reply = message.append_reply;
      if (durable.term < reply.term) fail(from, "answers in a term that is not durable");
      if (reply.rejected || reply.match_index <= disk.prev_index()) return;
      for (const Batch& batch : nodes_[from].log) {
        if (batch.info.last_index() != reply.match_index) continue;
        if (!holds(disk.batches(), reply.match_index, batch.chain)) {
          fail(from, "acknowledges what is not durable");
        }
        return;
      }
      fail(from, "acknowledges half a batch");
      return;
    }
    case Kind::kLogStart:
      if (durable.term < message.log_start.term) fail(from, "leads before it is durable");
      return;
    case Kind::kControl:
      return;
  }
}

bool Cluster::majority_holds(const Configuration& configuration, Index last_index,
                             std::uint64_t chain) const {
  const auto holds_it = [&](NodeId node) {
    const Node& each = nodes_[index_of(node)];
    // One that lost it with its power proves nothing before it has it again.
    const bool unproven = each.raft ? each.raft->unproven() : each.lost_power;
    return unproven || holds(each.disk.batches(), last_index, chain);
  };
  for (const auto* voters : {&configuration.voters, &configuration.outgoing}) {
    const auto count = static_cast<std::size_t>(std::ranges::count_if(*voters, holds_it));
    if (!voters->empty() && count < quorum_size(voters->size())) return false;
  }
  return true;
}

}  // namespace sluice::raft::sim
