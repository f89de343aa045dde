#include "engine/state/replica_set.h"

#include <algorithm>
#include <string>
#include <utility>

namespace sluice::state {
namespace {

/// A replica that is further behind than so many snapshots is compared when it has caught up.
constexpr std::size_t kDigestsMax = 8;
/// Nodes repeat their news in each election time-out.
constexpr std::uint64_t kNewsTimeouts = 3;
/// A program has so long to start its replica. Then its node counts as one without a replica.
constexpr std::uint64_t kStartTimeouts = 20;

}  // namespace

void ReplicaSet::on_start(std::uint32_t version) {
  state_ = ReplicaState::kRunning;
  version_ = version;
  outvoted_at_ = {};
  own_.clear();
  has_changed = true;
}

void ReplicaSet::on_stop(ReplicaState why, Index applied) {
  state_ = why;
  stopped_at_ = applied;
}

/// A failure stays visible until another replica starts.
void ReplicaSet::on_close() {
  if (state_ == ReplicaState::kRunning) state_ = ReplicaState::kNone;
}

// --- digests -----------------------------------------------------------------------------------

const ReplicaSet::Digest* ReplicaSet::at_position_of(const Digest& digest, const Digests& among) {
  const auto found = std::ranges::find(among, digest.batch_checksum, &Digest::batch_checksum);
  return found == among.end() ? nullptr : &*found;
}

void ReplicaSet::add(Digests& digests, const Digest& digest) {
  std::erase_if(digests, [&](const Digest& older) { return older.index == digest.index; });
  digests.push_back(digest);
  if (digests.size() > kDigestsMax) digests.pop_front();
}

void ReplicaSet::on_snapshot(const segments::TrimPoint& position, std::uint64_t digest) {
  add(own_, {position.prev_index, position.prev_checksum, digest});
  for (auto& [node, peer] : peers_) compare(node, peer, own_.back());
  has_changed = true;
}

void ReplicaSet::on_copy(NodeId source, const segments::TrimPoint& position) {
  copied_from_ = source;
  copied_at_ = {position.prev_index, position.prev_checksum};
}

void ReplicaSet::hear(NodeId from, const wire::ReplicaNews& news) {
  has_changed |= !peers_.contains(from);
  Peer& peer = peers_[from];
  peer.news = news;
  peer.heard_ns = context_.io.now_ns();
  if (news.presence() == wire::Presence::Absent) peer.differs_at = {};
  if (news.index() == 0) return;
  add(peer.digests, {Index(news.index()), news.batch_checksum(), news.digest()});
  compare(from, peer, peer.digests.back());
}

/// Compares the two nodes at the position of `digest`, if both have taken a snapshot there.
void ReplicaSet::compare(NodeId node, Peer& peer, const Digest& digest) {
  const Digest* const own = at_position_of(digest, own_);
  const Digest* const other = at_position_of(digest, peer.digests);
  if (own == nullptr || other == nullptr) return;
  const bool differ = own->value != 0 && other->value != 0 && own->value != other->value;
  const Index before = std::exchange(peer.differs_at, differ ? own->index : Index{});
  if (differ == (before != Index{})) return;
  has_changed = true;
  const std::string where =
      " node " + std::to_string(node.value()) + " at index " + std::to_string(own->index.value());
  if (differ) {
    context_.tell(
        Notice::Level::kError, "replicas_differ", group_.id,
        "the digest of this replica's snapshot differs from that of" + where +
            ": the machine is not deterministic, its code differs, or a store is damaged");
  } else {
    context_.tell(Notice::Level::kInfo, "replicas_agree", group_.id,
                  "this replica no longer differs from that of" + where);
  }
}

bool ReplicaSet::is_outvoted(const Digest& own) const {
  const std::vector<NodeId>& voters = group_.raft.configuration().configuration.voters;
  std::map<std::uint64_t, std::size_t> votes;  // by digest
  for (const NodeId voter : voters) {
    const auto peer = peers_.find(voter);
    const Digest* const other =
        peer != peers_.end() ? at_position_of(own, peer->second.digests) : nullptr;
    if (other == nullptr || other->value == 0 || other->value == own.value) continue;
    if (2 * ++votes[other->value] > voters.size()) return own.value != 0;
  }
  return false;
}

/// True if each voter with a replica has a snapshot at this position, and no two digests differ.
bool ReplicaSet::all_agree_at(const Digest& own) const {
  std::uint64_t value = own.value;
  for (const NodeId voter : group_.raft.configuration().configuration.voters) {
    if (voter == context_.self) continue;
    const auto peer = peers_.find(voter);
    if (peer == peers_.end()) return false;
    if (peer->second.news.presence() == wire::Presence::Absent) continue;
    const Digest* const other = at_position_of(own, peer->second.digests);
    if (other == nullptr || (value != 0 && other->value != 0 && other->value != value))
      return false;
    if (value == 0) value = other->value;
  }
  return true;
}

bool ReplicaSet::review() {
  if (peers_.empty()) return false;
  // A new member can be heard before the log names it. Its news stay while it repeats them.
  std::erase_if(peers_, [this, members = other_members()](const auto& peer) {
    return !is_fresh(peer.second) && std::ranges::count(members, peer.first) == 0;
  });
  const auto confirms = [this](const Digest& own) {
    return own.index >= copied_at_.index && all_agree_at(own);
  };
  if (copied_from_ != kNoNode && (confirms(copied_at_) || std::ranges::any_of(own_, confirms))) {
    copied_from_ = kNoNode;
    has_changed = true;
  }
  if (differs_at() == Index{}) return false;
  bool has_wrong = false;
  for (Digest& own : own_) {
    if (outvoted_at_ == Index{} && is_outvoted(own)) outvoted_at_ = own.index;
    if (outvoted_at_ == Index{} || own.index < outvoted_at_) continue;
    has_wrong |= !std::exchange(own.is_set_aside, true);
  }
  return has_wrong;
}

Index ReplicaSet::differs_at() const {
  Index newest;
  for (const auto& [node, peer] : peers_) newest = std::max(newest, peer.differs_at);
  return newest;
}

bool ReplicaSet::has_difference_up_to(Index index) const {
  return std::ranges::any_of(peers_, [&](const auto& each) {
    const Peer& peer = each.second;
    const Index newest = std::max(peer.differs_at, Index(peer.news.differs_at()));
    return is_fresh(peer) && newest != Index{} && newest <= index;
  });
}

// --- versions ----------------------------------------------------------------------------------

bool ReplicaSet::is_fresh(const Peer& peer) const {
  return context_.io.now_ns() - peer.heard_ns <= kNewsTimeouts * context_.election_ns();
}

std::vector<NodeId> ReplicaSet::other_members() const {
  const raft::Configuration& members = group_.raft.configuration().configuration;
  std::vector<NodeId> others;
  for (const auto* nodes : {&members.voters, &members.outgoing, &members.learners}) {
    others.insert(others.end(), nodes->begin(), nodes->end());
  }
  std::erase(others, context_.self);
  return others;
}

std::uint32_t ReplicaSet::common_version() const {
  std::uint32_t common = version_.value_or(0);
  for (const NodeId node : other_members()) {
    const auto peer = peers_.find(node);
    if (peer == peers_.end() || !is_fresh(peer->second)) return 0;
    const wire::ReplicaNews& news = peer->second.news;
    if (news.presence() != wire::Presence::Absent) common = std::min(common, news.version());
  }
  return common;
}

// --- for other nodes and for monitors ----------------------------------------------------------

std::optional<wire::ReplicaNews> ReplicaSet::news_for(NodeId to) const {
  const Digest newest = own_.empty() ? Digest{} : own_.back();
  const std::uint32_t version = version_.value_or(0);
  if (group_.deleted || (version == 0 && newest.value == 0 && peers_.empty())) return std::nullopt;
  const bool may_start = context_.io.now_ns() - made_ns_ < kStartTimeouts * context_.election_ns();
  const wire::Presence presence = version_    ? wire::Presence::Present
                                  : may_start ? wire::Presence::Unknown
                                              : wire::Presence::Absent;
  const auto peer = peers_.find(to);
  const Index differs = peer != peers_.end() ? peer->second.differs_at : Index{};
  const bool votes = copied_from_ == kNoNode || copied_from_ == to;
  return wire::ReplicaNews(newest.index.value(), newest.batch_checksum, votes ? newest.value : 0,
                           differs.value(), group_.id.value(), version, presence, 0, 0, 0);
}

void ReplicaSet::read(Figures& figures, bool by_group) const {
  const bool is_stopped = state_ >= ReplicaState::kFailed;
  const Index differs = differs_at();
  figures.add(Figure::kReplicas, 1);
  figures.add(Figure::kReplicasStopped, is_stopped);
  figures.add(Figure::kReplicasDiffer, differs != Index{});
  if (!by_group) return;
  const std::uint32_t id = group_.id.value();
  figures.add(Figure::kReplicaState, static_cast<std::uint64_t>(state_), id);
  figures.add(Figure::kReplicaVersion, version_.value_or(0), id);
  figures.add(Figure::kActiveVersion, group::version_after(group_, group_.raft.commit_index()), id);
  if (is_stopped) figures.add(Figure::kReplicaStoppedAt, stopped_at_.value(), id);
  if (differs != Index{}) figures.add(Figure::kReplicaDiffersAt, differs.value(), id);
}

}  // namespace sluice::state
