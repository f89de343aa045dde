#include "tests/raft/traces/talking_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>

namespace sluice::raft {
namespace {

constexpr std::uint32_t kEntryBytes = 100;
constexpr std::uint32_t kTicksMax = 1000;

Options options_for(std::uint32_t id, std::uint32_t nodes) {
  Options options;
  options.self = NodeId(id);
  for (std::uint32_t voter = 1; voter <= nodes; ++voter) options.voters.push_back(NodeId(voter));
  options.election_timeout_ticks_min = 10;
  options.heartbeat_ticks = 2;
  options.random_seed = 8;  // node 1 is the first to time out, and node 2 the next
  return options;
}

}  // namespace

TalkingCluster::TalkingCluster(std::uint32_t nodes) : nodes_(nodes) {
  for (std::uint32_t id = 1; id <= nodes; ++id) run(id);
  for (std::uint32_t id = 1; id <= nodes; ++id) link(id, true);
  say(fmt::format("{} nodes run, with empty logs. Nobody leads.", nodes));
}

void TalkingCluster::run(std::uint32_t id) {
  Node& node = at(id);
  node.raft = std::make_unique<Raft>(options_for(id, size()), node.disk_state, node.disk_log);
  node.invariants = Invariants{};
  node.standing = {Role::kFollower, node.raft->hard_state(), kNoNode};
  node.committed = node.raft->commit_index();
  node.reads_answered = node.raft->reads_answered();
}

Raft& TalkingCluster::raft_of(std::uint32_t id) {
  if (!at(id).raft) throw std::runtime_error("this node is stopped");
  return *at(id).raft;
}

bool TalkingCluster::can_talk(std::uint32_t a, std::uint32_t b) {
  return at(a).raft && at(b).raft && at(a).linked && at(b).linked;
}

/// Both ends notice at once that the connections of a node are up or down.
void TalkingCluster::link(std::uint32_t id, bool up) {
  std::erase_if(on_their_way_, [&](const Letter& letter) {
    return !up && (letter.from == id || letter.to == id);
  });
  for (std::uint32_t other = 1; other <= size(); ++other) {
    if (other == id || (up && !can_talk(id, other))) continue;
    for (const auto& [a, b] : {std::pair(id, other), std::pair(other, id)}) {
      if (!at(a).raft) continue;
      if (up) {
        at(a).raft->on_link_up(NodeId(b));
      } else {
        at(a).raft->on_link_down(NodeId(b));
      }
    }
  }
  for (std::uint32_t each = 1; each <= size(); ++each) {
    if (at(each).raft) follow_up(each);
  }
}

// --- what a trace can ask for --------------------------------------------------------------------

void TalkingCluster::wait(std::uint32_t only) {
  say(only == 0 ? "Time passes." : fmt::format("Time passes for node {}.", only));
  const std::size_t lines = lines_.size();
  const std::size_t letters = on_their_way_.size();
  for (std::uint32_t ticks = 0; ticks < kTicksMax; ++ticks) {
    for (std::uint32_t id = 1; id <= size(); ++id) {
      if (!at(id).raft || (only != 0 && id != only)) continue;
      at(id).raft->tick();
      follow_up(id);
    }
    if (lines_.size() > lines) return;
    if (on_their_way_.size() > letters) return say("  Messages are on their way.");
  }
  say("  Nothing happens.");
}

void TalkingCluster::deliver(std::uint32_t from, std::uint32_t to) {
  std::deque<Letter> now, later;
  for (Letter& letter : std::exchange(on_their_way_, {})) {
    const bool chosen = from == 0 || (letter.from == from && letter.to == to);
    (chosen ? now : later).push_back(std::move(letter));
  }
  on_their_way_ = std::move(later);
  if (now.empty()) say("No message is on its way.");
  for (const Letter& letter : now) {
    say(fmt::format("{} -> {}: {}", letter.from, letter.to, in_words(letter.message)));
    receive(letter.to, NodeId(letter.from), letter.message);
  }
}

void TalkingCluster::receive(std::uint32_t to, NodeId from, const Message& message) {
  Raft& raft = *at(to).raft;
  if (const auto* entries = std::get_if<Entries>(&message)) {
    receive_entries(to, from, *entries);
  } else if (const auto* start = std::get_if<LogStart>(&message)) {
    if (raft.step(from, *start)) {
      say(fmt::format("  Node {} gives up its log, and begins an empty one after entry {}.", to,
                      start->prev_index.value()));
    }
  } else if (const auto* request = std::get_if<VoteRequest>(&message)) {
    raft.step(from, *request);
  } else if (const auto* vote = std::get_if<VoteReply>(&message)) {
    raft.step(from, *vote);
  } else if (const auto* reply = std::get_if<AppendReply>(&message)) {
    raft.step(from, *reply);
  } else {
    raft.step(from, std::get<Control>(message));
  }
  follow_up(to);
}

void TalkingCluster::receive_entries(std::uint32_t to, NodeId from, const Entries& entries) {
  Raft& raft = *at(to).raft;
  const LogView before = raft.log();
  const AppendDecision decision = raft.step(from, entries.request, entries.batches);
  describe_role(to);
  if (!decision.accepted) return;
  if (decision.truncate_from) {
    for (Index i = *decision.truncate_from; i <= before.last_index(); i = i.next()) {
      const Term term = *before.term_at(i);
      say(fmt::format("  Node {} removes {} ({}).", to, name_of(i, term), text_at(i, term)));
    }
  }
  for (std::size_t i = decision.first_new; i < entries.batches.size(); ++i) {
    const BatchInfo& batch = entries.batches[i];
    say(fmt::format("  Node {} appends {} ({}).", to, name_of(batch.first_index, batch.term),
                    entries.texts[i]));
  }
}

void TalkingCluster::write(std::uint32_t id) {
  if (id == 0) {
    const std::size_t lines = lines_.size();
    for (std::uint32_t each = 1; each <= size(); ++each) write(each);
    if (lines_.size() == lines) say("No disk has anything to write.");
    return;
  }
  if (at(id).raft) finish_writes(id, at(id).raft->log().last_index());
}

void TalkingCluster::write_up_to(std::uint32_t id, Index last) {
  const Raft& raft = raft_of(id);
  if (last <= raft.durable_index() || last < raft.log().first_index() ||
      last > raft.log().last_index()) {
    throw std::runtime_error("this entry does not wait for the disk");
  }
  finish_writes(id, last);
}

void TalkingCluster::finish_writes(std::uint32_t id, Index last) {
  Raft& raft = *at(id).raft;
  const HardState state = raft.hard_state();
  std::string written;
  if (state != raft.durable_hard_state()) {
    written = fmt::format("term {}", state.term.value());
    if (state.vote != kNoNode) written += fmt::format(", a vote for node {}", state.vote.value());
  }
  const LogView& log = raft.log();
  const Index first = std::max(raft.durable_index().next(), log.first_index());
  if (raft.durable_index() < last) {
    if (!written.empty()) written += ", ";
    written += first > last    ? "the new beginning of its log"
               : first == last ? fmt::format("entry {}", first.value())
                               : fmt::format("entries {} to {}", first.value(), last.value());
  }
  if (written.empty()) return;
  say(fmt::format("The disk of node {} now has: {}.", id, written));
  raft.on_hard_state_durable(state);
  raft.on_durable(last, log.known_term(last));
  follow_up(id);
}

void TalkingCluster::elect() {
  const std::size_t lines = lines_.size();
  wait();
  settle();
  lines_.resize(lines);
  for (std::uint32_t id = 1; id <= size(); ++id) {
    const bool leads = at(id).raft && at(id).raft->role() == Role::kLeader;
    if (!leads) continue;
    say(fmt::format("Node {} leads term {}. All nodes have its first entry (no-op).", id,
                    at(id).raft->term().value()));
  }
}

void TalkingCluster::settle() {
  for (std::uint32_t rounds = 0; rounds < 100; ++rounds) {
    const std::size_t lines = lines_.size();
    for (std::uint32_t id = 1; id <= size(); ++id) write(id);
    if (!on_their_way_.empty()) deliver();
    if (lines_.size() == lines) return;
  }
  throw std::runtime_error("the nodes never stop talking");
}

void TalkingCluster::append(std::uint32_t id, std::string_view text) {
  Raft& raft = raft_of(id);
  const Result<Proposal> proposal = raft.propose(1, kEntryBytes);
  if (!proposal) {
    return say(fmt::format("Node {} refuses the entry: {}.", id,
                           raft.role() == Role::kLeader
                               ? "too much is uncommitted, or its term has "
                                 "not begun"
                               : "it does not lead"));
  }
  texts_[{proposal->first_index, proposal->term}] = text;
  say(fmt::format("Node {} appends {} ({}).", id, name_of(proposal->first_index, proposal->term),
                  text));
  follow_up(id);
}

void TalkingCluster::read(std::uint32_t id) {
  static_cast<void>(raft_of(id).ask_read_index());
  follow_up(id);
}

void TalkingCluster::transfer(std::uint32_t from, std::uint32_t to) {
  if (raft_of(from).transfer_leadership(NodeId(to))) {
    say(fmt::format("Node {} takes no more entries, and prepares node {}.", from, to));
  } else {
    say(fmt::format("Node {} refuses.", from));
  }
  follow_up(from);
}

void TalkingCluster::trim(Index first) {
  for (std::uint32_t id = 1; id <= size(); ++id) {
    if (!at(id).raft || at(id).raft->commit_index().next() < first) continue;
    at(id).raft->trim_to(first);
    say(fmt::format("Node {} deletes its entries before {}.", id, first.value()));
    follow_up(id);
  }
}

void TalkingCluster::cut(std::uint32_t id) {
  at(id).linked = false;
  link(id, false);
}

void TalkingCluster::mend(std::uint32_t id) {
  at(id).linked = true;
  link(id, true);
}

void TalkingCluster::stop(std::uint32_t id) {
  Node& node = at(id);
  const Raft& raft = raft_of(id);
  node.disk_state = raft.durable_hard_state();
  node.disk_log = raft.log();
  if (node.disk_log.last_index() > raft.durable_index()) {
    node.disk_log.truncate_from(raft.durable_index().next());
  }
  node.raft.reset();
  link(id, false);
}

void TalkingCluster::start(std::uint32_t id) {
  if (at(id).raft) throw std::runtime_error("this node runs already");
  run(id);
  say(fmt::format("Node {} finds on its disk: term {}, a log up to entry {}.", id,
                  at(id).disk_state.term.value(), at(id).disk_log.last_index().value()));
  link(id, true);
}

// --- what follows from a fact --------------------------------------------------------------------

void TalkingCluster::follow_up(std::uint32_t id) {
  Raft& raft = *at(id).raft;
  describe_role(id);
  describe_commits(id);
  if (raft.noop_due()) {
    const Proposal proposal = raft.propose_noop(kEntryBytes);
    texts_[{proposal.first_index, proposal.term}] = "no-op";
    say(fmt::format("  Node {} appends {} (no-op).", id,
                    name_of(proposal.first_index, proposal.term)));
  }
  const Outbox outbox = std::exchange(raft.outbox(), {});
  for (const auto& [to, request] : outbox.vote_requests) post(id, to, request);
  for (const auto& [to, reply] : outbox.vote_replies) post(id, to, reply);
  for (const auto& [to, reply] : outbox.append_replies) post(id, to, reply);
  for (const auto& [to, control] : outbox.controls) post(id, to, control);
  for (std::uint32_t to = 1; to <= size(); ++to) send_entries(id, to);
  if (const char* broken = at(id).invariants.check(raft)) {
    throw std::runtime_error(fmt::format("node {}: {}", id, broken));
  }
}

void TalkingCluster::send_entries(std::uint32_t id, std::uint32_t to) {
  Raft& raft = *at(id).raft;
  while (const auto plan = raft.plan_append(NodeId(to))) {
    if (plan->log_start) {
      raft.on_start_sent(NodeId(to));
      post(id, NodeId(to),
           LogStart{plan->request.term, plan->request.prev_index, plan->request.prev_term});
      continue;
    }
    Entries entries{.request = plan->request, .batches = {}, .texts = {}};
    for (Index i = plan->next_index; i <= plan->last_index; i = i.next()) {
      const Term term = *raft.log().term_at(i);
      entries.batches.push_back({term, i, 1, kEntryBytes});
      entries.texts.push_back(text_at(i, term));
    }
    raft.on_append_sent(NodeId(to), plan->last_index, entries.batches.size() * kEntryBytes);
    post(id, NodeId(to), std::move(entries));
  }
}

void TalkingCluster::post(std::uint32_t from, NodeId to, Message message) {
  if (can_talk(from, to.value())) on_their_way_.push_back({from, to.value(), std::move(message)});
}

std::string TalkingCluster::text_at(Index index, Term term) const {
  return texts_.at({index, term});
}

void TalkingCluster::describe_role(std::uint32_t id) {
  const Raft& raft = *at(id).raft;
  const Standing now{.role = raft.role(), .hard_state = raft.hard_state(), .leader = raft.leader()};
  const Standing before = std::exchange(at(id).standing, now);
  const std::uint64_t term = now.hard_state.term.value();
  const bool new_vote = now.hard_state != before.hard_state && now.hard_state.vote != kNoNode;
  if (now.role == Role::kPreCandidate && before.role != Role::kPreCandidate) {
    say(fmt::format("  Node {} hears no leader. It asks who would vote for it.", id));
  } else if (now.role == Role::kCandidate && new_vote) {
    say(fmt::format("  Node {} is a candidate in term {}, and votes for itself.", id, term));
  } else if (now.role == Role::kLeader && before.role != Role::kLeader) {
    say(fmt::format("  Node {} leads term {}.", id, term));
  } else if (now.role == Role::kFollower) {
    if (before.role == Role::kLeader) say(fmt::format("  Node {} leads no more.", id));
    if (new_vote) {
      say(fmt::format("  Node {} votes for node {} in term {}.", id, now.hard_state.vote.value(),
                      term));
    }
    if (now.leader != kNoNode && now.leader != before.leader) {
      say(fmt::format("  Node {} follows node {} in term {}.", id, now.leader.value(), term));
    }
  }
}

void TalkingCluster::describe_commits(std::uint32_t id) {
  Node& node = at(id);
  const Raft& raft = *node.raft;
  if (raft.commit_index() > std::exchange(node.committed, raft.commit_index())) {
    const std::string line =
        raft.role() == Role::kLeader
            ? "  Node {} commits up to entry {}: a majority of the disks has it."
            : "  Node {} learns that its log is committed up to entry {}.";
    say(fmt::format(fmt::runtime(line), id, node.committed.value()));
  }
  if (raft.reads_answered() > std::exchange(node.reads_answered, raft.reads_answered())) {
    say(fmt::format("  Node {} may answer when it knows that entry {} is committed.", id,
                    raft.read_index().value()));
  }
}

}  // namespace sluice::raft
