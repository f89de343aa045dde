#include "tests/model/history.h"

#include <algorithm>

namespace sluice::raft::model {

const char* History::note(const Node& node, bool weak_fsync) {
  const char* broken = note_questions(node);
  if (broken == nullptr) broken = note_leader(node, weak_fsync);
  if (broken == nullptr) broken = note_commits(node);
  return broken;
}

/// Election Safety (Raft §5.2).
const char* History::note_leader(const Node& node, bool weak_fsync) {
  if (node.raft().role() != Role::kLeader) return nullptr;
  NodeId& leader = leaders_[node.raft().term().value()];
  if (leader == node.self()) return nullptr;
  if (leader != kNoNode) return "two leaders in one term";
  leader = node.self();
  if (weak_fsync && node.raft().may_have_lost_entries()) accept_loss(node);
  return is_complete(node) ? nullptr : "a leader without a committed entry";
}

/// A leader that says so may lack entries, but only those behind the last one under a demand.
void History::accept_loss(const Node& leader) {
  std::size_t kept = 0;
  bool is_demanded = false;
  for (std::size_t place = 0; place < committed_.size(); ++place) {
    const Entry& entry = committed_[place].entry;
    if (entry.configuration != 0) is_demanded = configuration_of(entry.configuration).demand.any();
    const Entry* const own = leader.at(Index(place + 1));
    if (is_demanded || (own != nullptr && *own == entry)) kept = place + 1;
  }
  committed_.resize(kept);
}

bool History::is_complete(const Node& leader) const {
  for (std::size_t place = 0; place < committed_.size(); ++place) {
    const Index index{place + 1};
    const bool due = committed_[place].by < leader.raft().term();
    if (!due || index < leader.raft().log().first_index()) continue;
    const Entry* const entry = leader.at(index);
    if (entry == nullptr || *entry != committed_[place].entry) return false;
  }
  return true;
}

/// State Machine Safety (Raft §5.4.3).
const char* History::note_commits(const Node& node) {
  const Index commit_index = node.raft().commit_index();
  if (commit_index > node.raft().log().last_index()) return "a commit index behind the log";
  for (Index i = node.raft().log().first_index(); i <= commit_index; i = i.next()) {
    const Entry& entry = *node.at(i);
    if (i.value() > committed_.size()) {
      committed_.push_back({entry, node.raft().term()});
    } else if (committed_[i.value() - 1].entry != entry) {
      return "two entries committed at one index";
    }
  }
  return nullptr;
}

/// Linearizable reads (dissertation §6.4): a read index covers what was acknowledged before.
const char* History::note_questions(const Node& node) {
  const std::uint64_t asked = node.question();
  const std::uint64_t answered = node.raft().reads_answered();
  const auto is_of_node = [&](const Question& question) { return question.node == node.self(); };
  std::uint64_t& asked_last = asked_last_[node.self().value()];
  if (asked == 0) std::erase_if(questions_, is_of_node);  // it was started again
  if (asked != 0 && asked != asked_last) {
    questions_.push_back({node.self(), asked, committed_.size()});
  }
  asked_last = asked;
  for (const Question& question : questions_) {
    if (!is_of_node(question) || question.number > answered) continue;
    if (node.raft().read_index().value() < question.committed) return "a stale read index";
  }
  std::erase_if(questions_, [&](const Question& question) {
    return is_of_node(question) && question.number <= answered;
  });
  return nullptr;
}

std::uint64_t History::hash(const Renaming& renaming) const {
  Hash hash(renaming, 3);
  for (const NodeId leader : leaders_) hash.add(leader);
  for (const Committed& each : committed_) {
    hash.add(each.by).add(std::uint64_t{each.entry.term});
    hash.add(std::uint64_t{each.entry.noop} | std::uint64_t{each.entry.configuration} << 1);
    hash.add(NodeId(each.entry.author));
  }
  std::uint64_t questions = 0;  // in any order
  for (const Question& question : questions_) {
    Hash each(renaming);
    questions +=
        each.add(question.node).add(question.number).add(std::uint64_t{question.committed}).value();
  }
  for (std::size_t id = 1; id < asked_last_.size(); ++id) {
    Hash each(renaming);
    questions += each.add(NodeId(static_cast<std::uint32_t>(id))).add(asked_last_[id]).value();
  }
  return hash.add(questions).value();
}

}  // namespace sluice::raft::model
