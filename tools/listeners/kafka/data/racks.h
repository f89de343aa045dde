// Chooses the replica for a consumer with `client.rack`. A node's zone is its rack. All threads of
// a node use one object.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "engine/listener/listener_host.h"
#include "engine/local/group_view.h"
#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/control/replica_watch.h"
#include "tools/listeners/kafka/data/redirects.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class Racks {
 public:
  /// What the rack of one request means for this node.
  struct Route {
    bool is_own = false;  // the node serves it as a follower too
    /// The other nodes in that rack whose listeners are up, if it is not this node's.
    std::vector<NodeId> brokers{};
    std::shared_ptr<const Replicas> replicas{};
  };

  /// The references must outlive it.
  Racks(const ListenerHost& host, ReplicaWatch& replicas, NodeId node)
      : host_(host), replicas_(replicas), node_(node) {}

  /// `view` may be null.
  [[nodiscard]] Route route(std::string_view rack, const View* view) const {
    return rack.empty() || view == nullptr ? Route{} : find_route(rack, *view);
  }
  /// Returns the follower to which the consumer goes now, or kNoNode. This node leads `group`.
  [[nodiscard]] NodeId redirect(const Route& route, const Call& call, const GroupView& group,
                                std::int64_t offset, bool has_records, std::uint64_t now_ns);
  /// Returns the leader, or kNoNode if that is this node. A node that is cut off knows no leader,
  /// and returns another voter, which may know one.
  [[nodiscard]] NodeId toward_leader(const GroupView& group, std::uint64_t now_ns) const;

 private:
  [[nodiscard]] Route find_route(std::string_view rack, const View& view) const;

  const ListenerHost& host_;
  ReplicaWatch& replicas_;
  const NodeId node_;
  Redirects redirects_;
};

}  // namespace sluice::kafka
