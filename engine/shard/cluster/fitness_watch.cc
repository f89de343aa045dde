#include "engine/shard/cluster/fitness_watch.h"

#include <algorithm>

#include "engine/net/frames.h"

namespace sluice::shard {
namespace {

/// A copy that a move makes is no voter that has fallen behind.
bool has_vote(const group::Group& group, NodeId self) {
  return !group.deleted && !group.is_hidden &&
         group.raft.configuration().configuration.has_voter(self);
}

bool lacks(const group::Group& group, Index committed) {
  const raft::Raft& raft = group.raft;
  return raft.role() != raft::Role::kLeader && std::min(raft.commit_index(), raft.durable_index()) <
                                                   std::min(committed, group.leader_commit);
}

}  // namespace

void FitnessWatch::tick(Vitals own) {
  if (!own_.disk_hangs) hung_since_ns_ = io_.now_ns();
  own.is_unproven = own_.is_unproven;
  own.is_behind = own_.is_behind;
  own_ = own;
  if (io_.now_ns() >= next_look_ns_) look_at_groups();
  VitalsBoard& board = options_.node->vitals;
  board.put(options_.shard, own_);
  node_bits_ = bits_of(board.of_node());
}

void FitnessWatch::stop() {
  own_.stops = true;
  options_.node->vitals.put(options_.shard, own_);
}

/// Notes the committed entries that the node lacks, and times how long it needs for them.
void FitnessWatch::look_at_groups() {
  const NodeId self = options_.identity.node;
  const bool is_late = !lacked_.empty() && io_.now_ns() - lacked_ns_ >= Vitals::kBehindNs;
  std::erase_if(lacked_, [&](const auto& each) {
    const group::Group* const group = groups_.find(each.first);
    return group == nullptr || !has_vote(*group, self) || !lacks(*group, each.second);
  });
  const bool begins_again = lacked_.empty();
  if (begins_again) lacked_ns_ = io_.now_ns();
  own_.is_unproven = groups_.activity().has_idle_unproven();
  groups_.activity().for_each_active([&](const group::Group& group) {
    const bool is_lacking = begins_again && lacks(group, group.leader_commit);
    if ((!is_lacking && !group.raft.unproven()) || !has_vote(group, self)) return;
    own_.is_unproven |= group.raft.unproven();
    if (is_lacking) lacked_.emplace_back(group.id, group.leader_commit);
  });
  // It stays behind until it has got one such set of entries in time.
  own_.is_behind = !lacked_.empty() && (is_late || (own_.is_behind && !begins_again));
  // The end of a flaw is noticed sooner than its beginning.
  constexpr std::uint64_t kWellNs = 1'000'000'000, kFlawedNs = 100'000'000;
  next_look_ns_ = io_.now_ns() + (own_.is_unproven || own_.is_behind ? kFlawedNs : kWellNs);
}

void FitnessWatch::tell(replication::PeerSession& to) const {
  if (to.connection.closing() || std::exchange(to.vitals_told, node_bits_) == node_bits_) return;
  flatbuffers::FlatBufferBuilder envelope;
  wire::PeerMessagesBuilder messages(envelope);
  messages.add_vitals(node_bits_);
  envelope.Finish(messages.Finish());
  net::stage_frame(to.connection.out(), FrameKind::kPeerMessages, envelope, 0);
}

void FitnessWatch::hear(NodeId peer, std::uint32_t bits) {
  peers_.erase(peer);
  if (bits != bits_of({})) peers_[peer] = vitals_of(bits);
  std::vector<NodeId> ailing;
  for (const auto& [node, vitals] : peers_) {
    if (!fitness_of(vitals).may_lead) ailing.push_back(node);
  }
  members_.set_ailing(std::move(ailing));
}

Vitals FitnessWatch::of(NodeId node) const {
  if (node == options_.identity.node) return options_.node->vitals.of_node();
  if (!members_.reaches(node)) return {.is_absent = true};
  const auto found = peers_.find(node);
  return found != peers_.end() ? found->second : Vitals{};
}

bool FitnessWatch::works_with_majority() const {
  const auto works = [this](NodeId node) { return fitness_of(of(node)).works; };
  const std::vector<NodeId>& voters = members_.voters().voters;
  return works(options_.identity.node) &&
         2 * std::ranges::count_if(voters, works) > std::ssize(voters);
}

}  // namespace sluice::shard
