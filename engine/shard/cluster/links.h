// The links of a shard to other nodes: to each member of the cluster, and to each node that still
// takes part in a group of this shard. A node has one link for each lane (replication/lane.h).
//
// A node is taken to have as many shards as this one, until it answers a hello with another number.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/replication/peer_link.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

class Links {
 public:
  /// All outlive the links. `founding`: what this shard says of the cluster's beginning.
  Links(io::Io& io, const ShardOptions& options,
        std::function<replication::FoundingWord()> founding, storage::GroupCommit& commit,
        replication::PeerDirectories& directories, group::BatchLimit& limit,
        replication::PeerLink::Events& events)
      : io_(io),
        options_(options),
        founding_(std::move(founding)),
        commit_(commit),
        directories_(directories),
        limit_(limit),
        events_(events) {}

  /// Before the first dial().
  void set_admitter(replication::Admitter& admitter) { admitter_ = &admitter; }

  [[nodiscard]] std::span<const std::unique_ptr<replication::PeerLink>> all() const {
    return links_;
  }
  /// The first link to the node. nullptr: there is none.
  [[nodiscard]] replication::PeerLink* find(NodeId node) const;
  /// True if there are links to the node, and `test` holds for each.
  template <class F>
  [[nodiscard]] bool all_to(NodeId node, F&& test) const {
    return find(node) != nullptr && std::ranges::all_of(links_, [&](const auto& link) {
             return link->peer() != node || test(*link);
           });
  }
  /// True if `test` holds for a link to the node.
  template <class F>
  [[nodiscard]] bool any_to(NodeId node, F&& test) const {
    return std::ranges::any_of(
        links_, [&](const auto& link) { return link->peer() == node && test(*link); });
  }
  /// True if all links to the node are up, so that no group lacks it.
  [[nodiscard]] bool is_up(NodeId node) const {
    return all_to(node, [](const replication::PeerLink& link) { return link.up(); });
  }
  /// Why one of the two nodes refuses the other, on any link that is down; else empty.
  [[nodiscard]] std::string refusal(NodeId node) const;
  /// The nodes that are connected at other addresses than their listed ones.
  [[nodiscard]] AddressMap unlisted() const;
  [[nodiscard]] std::size_t peer_count() const;
  /// The number of links beyond one for each node.
  [[nodiscard]] std::size_t extra_count() const { return links_.size() - peer_count(); }

  /// Takes note of nodes that have named another number of shards. True if there are some: keep()
  /// gives their links up.
  [[nodiscard]] bool learn_shards();
  /// Gives up the links to all nodes but these, and outdated ones. Calls on_left(link) for each.
  template <class F>
  void keep(std::span<const NodeId> needed, F&& on_left) {
    const auto stays = [&](const replication::PeerLink& link) {
      return std::ranges::find(needed, link.peer()) != needed.end() &&
             link.lane().shards == shards_of(link.peer());
    };
    // Whoever hears of a link that goes down may look at all links, so none moves yet.
    for (const auto& link : links_) {
      if (stays(*link)) continue;
      link->stop();
      on_left(*link);
    }
    for (auto& link : links_) {
      if (!stays(*link)) leaving_.push_back(std::move(link));
    }
    std::erase(links_, nullptr);
  }
  /// Begins to dial the node, or tells its link the newest addresses. False: there are too many
  /// links. Try again when one that leaves is gone.
  [[nodiscard]] bool dial(NodeId node, const catalogue::Catalogue& members);
  /// Forgets links that were given up and have nothing in flight. True if some are left.
  bool sweep() { return !leaving_.empty() && sweep_leaving(); }

  /// See Groups::mark_leaving().
  void let_groups_go();

  /// Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const;

 private:
  [[nodiscard]] bool add(NodeId node, const std::vector<std::string>& addresses,
                         const catalogue::Catalogue& members);
  bool sweep_leaving();
  [[nodiscard]] std::uint32_t shards_of(NodeId node) const;

  [[nodiscard]] std::vector<std::string> addresses_of(NodeId node,
                                                      const catalogue::Catalogue& members) const;

  io::Io& io_;
  const ShardOptions& options_;
  std::function<replication::FoundingWord()> founding_;
  storage::GroupCommit& commit_;
  replication::PeerDirectories& directories_;
  group::BatchLimit& limit_;
  replication::PeerLink::Events& events_;
  replication::Admitter* admitter_ = nullptr;
  std::map<NodeId, std::uint32_t> shards_;  // of the nodes that have named a number
  std::vector<std::unique_ptr<replication::PeerLink>> links_;
  std::vector<std::unique_ptr<replication::PeerLink>> leaving_;  // until nothing is in flight
};

}  // namespace sluice::shard
