// The replicas of one group, as this node knows them: its own, and those of the other members. It
// compares their digests, and finds the version that all of them have. It does no IO.
//
// Invariants:
// 1. Two digests are compared only if they have the same position, with its checksum.
// 2. A difference stays until a later comparison of the same two nodes ends it, or until one of
//    them is removed or runs no replica any more.
// 3. A member that is silent has no version. So no version becomes active while a node is down.
// 4. A state that was copied from another node is no second vote for it. Until all voters have
//    agreed once, only its source hears its digests. The others hear 0.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "engine/state/context.h"
#include "wire/figures.h"
#include "wire/states.h"

namespace sluice::state {

class ReplicaSet {
 public:
  ReplicaSet(Context& context, const group::Group& group)
      : context_(context), group_(group), made_ns_(context.io.now_ns()) {}

  // The replica of this node. `digest` 0: the snapshot has none.
  void on_start(std::uint32_t version);
  void on_snapshot(const segments::TrimPoint& position, std::uint64_t digest);
  void on_copy(NodeId source, const segments::TrimPoint& position);
  void on_clear() { copied_from_ = kNoNode; }
  void on_stop(ReplicaState why, Index applied);
  void on_close();

  void hear(NodeId from, const wire::ReplicaNews& news);
  /// Returns the news for a node; nothing while the group uses neither versions nor digests.
  [[nodiscard]] std::optional<wire::ReplicaNews> news_for(NodeId to) const;
  /// Forgets former members. Returns true once for each own snapshot that a majority contradicts.
  [[nodiscard]] bool review();

  /// Returns the highest version that all replicas have.
  [[nodiscard]] std::uint32_t common_version() const;
  /// Returns the newest index at which another replica still differs from this one; 0: none.
  [[nodiscard]] Index differs_at() const;
  /// True if this node or a reachable one knows of their difference at or below `index`.
  [[nodiscard]] bool has_difference_up_to(Index index) const;
  /// Returns the index at which a majority of the voters agrees on another digest; 0: none.
  [[nodiscard]] Index outvoted_at() const { return outvoted_at_; }

  [[nodiscard]] ReplicaState state() const { return state_; }
  [[nodiscard]] bool has_problem() const {
    return state_ >= ReplicaState::kFailed || differs_at() != Index{};
  }
  /// `by_group`: also the figures that name the group.
  void read(Figures& figures, bool by_group) const;

  bool has_changed = false;  // the other nodes should hear the news at once

 private:
  struct Digest {
    Index index{};
    std::uint64_t batch_checksum = 0;
    std::uint64_t value = 0;
    bool is_set_aside = false;  // its snapshot; only for own digests
  };
  using Digests = std::deque<Digest>;  // the newest few, in the order of their arrival
  struct Peer {
    wire::ReplicaNews news;
    std::uint64_t heard_ns = 0;
    Digests digests;
    Index differs_at;
  };

  static void add(Digests& digests, const Digest& digest);
  [[nodiscard]] static const Digest* at_position_of(const Digest& digest, const Digests& among);
  void compare(NodeId node, Peer& peer, const Digest& digest);
  [[nodiscard]] bool is_outvoted(const Digest& own) const;
  [[nodiscard]] bool all_agree_at(const Digest& own) const;
  [[nodiscard]] bool is_fresh(const Peer& peer) const;
  [[nodiscard]] std::vector<NodeId> other_members() const;

  Context& context_;
  const group::Group& group_;
  const std::uint64_t made_ns_;
  ReplicaState state_ = ReplicaState::kNone;
  std::optional<std::uint32_t> version_;  // of the newest replica in this process
  Index stopped_at_, outvoted_at_;
  Digests own_;         // of that replica
  NodeId copied_from_;  // kNoNode: the state counts as this node's own
  Digest copied_at_;    // it has no value
  std::map<NodeId, Peer> peers_;
};

}  // namespace sluice::state
