// The links of a shard to other nodes: one to each member of the cluster, and one to each node that
// still takes part in a group of this shard.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/replication/peer_link.h"
#include "engine/shard/shard_options.h"

namespace sluice::shard {

class Links {
 public:
  /// All outlive the links. `founding`: what this shard says of the cluster's beginning.
  Links(io::Io& io, const ShardOptions& options,
        std::function<replication::FoundingWord()> founding, storage::GroupCommit& commit,
        replication::PeerDirectories& directories, replication::PeerLink::Events& events)
      : io_(io),
        options_(options),
        founding_(std::move(founding)),
        commit_(commit),
        directories_(directories),
        events_(events) {}

  [[nodiscard]] std::span<const std::unique_ptr<replication::PeerLink>> all() const {
    return links_;
  }
  /// nullptr: there is none.
  [[nodiscard]] replication::PeerLink* find(NodeId node) const;
  [[nodiscard]] bool is_up(NodeId node) const {
    const replication::PeerLink* const link = find(node);
    return link != nullptr && link->up();
  }

  /// Gives up the links to all nodes but these, and calls on_left(link) for each.
  template <class F>
  void keep(std::span<const NodeId> needed, F&& on_left) {
    for (auto& link : links_) {
      if (std::ranges::find(needed, link->peer()) != needed.end()) continue;
      link->stop();
      on_left(*link);
      leaving_.push_back(std::move(link));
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
  bool sweep_leaving();

  [[nodiscard]] std::vector<std::string> addresses_of(NodeId node,
                                                      const catalogue::Catalogue& members) const;

  io::Io& io_;
  const ShardOptions& options_;
  std::function<replication::FoundingWord()> founding_;
  storage::GroupCommit& commit_;
  replication::PeerDirectories& directories_;
  replication::PeerLink::Events& events_;
  std::vector<std::unique_ptr<replication::PeerLink>> links_;
  std::vector<std::unique_ptr<replication::PeerLink>> leaving_;  // until nothing is in flight
};

}  // namespace sluice::shard
