// Changes of the members (dissertation §4.3): joint consensus, and learners.
#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "engine/raft/quorum.h"
#include "engine/raft/raft.h"
#include "wire/check.h"

namespace sluice::raft {

namespace {

constexpr std::size_t kMembersMax = 64 + kVotersMax;  // with voters that the cluster has removed

bool all_set_and_different(std::vector<NodeId> nodes) {
  std::ranges::sort(nodes);
  return std::ranges::adjacent_find(nodes) == nodes.end() &&
         (nodes.empty() || nodes.front() != kNoNode);
}

/// The same nodes, in any order.
bool same_nodes(std::vector<NodeId> a, std::vector<NodeId> b) {
  std::ranges::sort(a);
  std::ranges::sort(b);
  return a == b;
}

}  // namespace

bool is_valid(const Configuration& configuration) {
  const auto& [voters, outgoing, learners, revision, wish, demand] = configuration;
  if (wish && (wish->voters.size() > kVotersMax || !all_set_and_different(wish->voters)))
    return false;
  std::vector<NodeId> members = voters;
  members.insert(members.end(), learners.begin(), learners.end());
  return !voters.empty() && voters.size() <= kVotersMax && outgoing.size() <= kVotersMax &&
         members.size() + outgoing.size() <= kMembersMax && all_set_and_different(members) &&
         all_set_and_different(outgoing);
}

// --- what is in force ------------------------------------------------------------------------

/// The newest configuration of the log is in force, committed or not (§4.1).
void Raft::use_newest_configuration() {
  const Configuration& now = configurations_.back().configuration;
  const auto seats_of = [&](NodeId node) {
    const auto stands_in = [node](const std::vector<NodeId>& nodes) {
      return std::ranges::find(nodes, node) != nodes.end();
    };
    return static_cast<Seats>((stands_in(now.voters) ? kVoter : 0) |
                              (stands_in(now.outgoing) ? kOutgoing : 0));
  };
  std::vector<Peer> peers;
  const auto add = [&](NodeId node) {
    const bool known = std::ranges::find(peers, node, &Peer::id) != peers.end();
    if (node == options_.self || known) return;
    if (Peer* const peer = find_peer(node)) {
      peers.push_back(std::move(*peer));
    } else {
      peers.push_back(
          {node, Progress({options_.inflight_requests_max, options_.inflight_bytes_max})});
      peers.back().progress.start_term(log_.last_index());
      outbox_.members_changed = true;
      outbox_.new_members.push_back(node);
    }
    peers.back().seats = seats_of(node);
  };
  for (const auto* nodes : {&now.voters, &now.outgoing, &now.learners}) {
    for (const NodeId node : *nodes) add(node);
  }
  if (peers.size() != peers_.size()) outbox_.members_changed = true;
  peers_ = std::move(peers);
  seats_ = seats_of(options_.self);
  joint_ = now.joint();
  votes_ = proven_votes_ = 0;  // they were counted for other voters
  other_voters_ = std::ranges::any_of(peers_, [](const Peer& peer) { return peer.seats != 0; });
  follow_demand();
}

void Raft::append_configuration(Index index, const Configuration& configuration) {
  SLUICE_CHECK(is_valid(configuration) && index > configurations_.back().index);
  configurations_.push_back({index, configuration});
  use_newest_configuration();
}

void Raft::truncate_configurations(Index from) {
  if (configurations_.back().index < from) return;
  while (configurations_.back().index >= from) configurations_.pop_back();
  SLUICE_CHECK(!configurations_.empty());
  use_newest_configuration();
}

// --- majorities ------------------------------------------------------------------------------

bool Raft::is_majority_of(Seats seat, NodeSet nodes) const {
  std::size_t voters = (seats_ & seat) != 0 ? 1 : 0;
  std::size_t agree = (seats_ & seat) != 0 && (nodes & kSelf) != 0 ? 1 : 0;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    if ((peers_[i].seats & seat) == 0) continue;
    ++voters;
    if ((nodes & bit_of(i)) != 0) ++agree;
  }
  return agree >= quorum_size(voters);
}

bool Raft::is_majority(NodeSet nodes) const {
  return is_majority_of(kVoter, nodes) && (!joint_ || is_majority_of(kOutgoing, nodes));
}

bool Raft::is_everybody(NodeSet nodes) const {
  if (seats_ != 0 && (nodes & kSelf) == 0) return false;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    if (peers_[i].seats != 0 && (nodes & bit_of(i)) == 0) return false;
  }
  return true;
}

Index Raft::position_of_majority(Seats seat) const {
  std::array<Index, kVotersMax> positions;
  std::size_t count = 0;
  if ((seats_ & seat) != 0) positions[count++] = intact_index();
  for (const Peer& peer : peers_) {
    if ((peer.seats & seat) != 0) positions[count++] = peer.progress.counted_index();
  }
  return quorum_index(std::span(positions).first(count));
}

// --- changes ---------------------------------------------------------------------------------

/// One change at a time, and none before an entry of this term is committed: a majority of the
/// configuration in force may otherwise know of another one (S12; Ongaro's message to raft-dev of
/// 2015 has the case).
bool Raft::may_change_configuration() const {
  const bool changing =
      joint_ || configuration_due_ || configurations_.back().index > commit_index_;
  return !changing && !transfer_.under_way() && log_.has(commit_index_, hard_state_.term);
}

Result<void> Raft::change_members(std::vector<NodeId> voters, std::vector<NodeId> learners,
                                  std::uint64_t revision, std::optional<Wish> wish) {
  if (role_ != Role::kLeader) return fail(Errc::kNotLeader);
  const Configuration& now = configurations_.back().configuration;
  Configuration next{
      .voters = std::move(voters), .learners = std::move(learners), .revision = revision};
  next.wish = wish ? wish : now.wish;
  next.demand = now.demand;
  const bool same_voters = same_nodes(next.voters, now.voters);
  if (!same_voters) next.outgoing = now.voters;
  if (!is_valid(next) || revision < now.revision) return fail(Errc::kInvalidRequest);
  if (!may_change_configuration()) return fail(Errc::kOverloaded);
  const bool same = same_voters && same_nodes(next.learners, now.learners);
  if (same && revision == now.revision && !wish) return {};
  end_leaders_rest();
  configuration_due_ = std::move(next);
  return {};
}

Proposal Raft::propose_configuration(std::uint64_t size_bytes) {
  SLUICE_CHECK(role_ == Role::kLeader && configuration_due_ && !noop_due_);
  // Not held back by the bound on uncommitted bytes, like the no-op.
  const Index first_index = log_.last_index().next();
  log_.append(hard_state_.term, 1);
  uncommitted_.add(first_index, size_bytes);
  append_configuration(first_index, *std::exchange(configuration_due_, std::nullopt));
  return {hard_state_.term, first_index};
}

/// What is committed stays, so nobody falls back behind the newest committed configuration.
void Raft::settle_configurations() {
  while (configurations_.size() > 1 && configurations_[1].index <= commit_index_) {
    configurations_.erase(configurations_.begin());
  }
  if (role_ != Role::kLeader || configurations_.back().index > commit_index_) return;
  const Configuration& now = configurations_.back().configuration;
  if (now.joint()) {
    // Also as the successor of the leader that began the change.
    if (!configuration_due_) {
      configuration_due_ =
          Configuration{.voters = now.voters, .learners = now.learners, .revision = now.revision};
      configuration_due_->wish = now.wish;
      configuration_due_->demand = now.demand;
    }
  } else if ((seats_ & kVoter) == 0) {
    // §4.2.2: it led until the configuration without it was committed. Somebody else need not wait
    // for a time-out (§3.10).
    if (const NodeId next = successor(); next != kNoNode) {
      say(next, {.kind = Control::Kind::kTimeoutNow,
                 .term = hard_state_.term,
                 .index = log_.last_index()});
    }
    step_down();
  }
}

}  // namespace sluice::raft
