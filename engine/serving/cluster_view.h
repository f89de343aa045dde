// What the requests of clients may ask about the other nodes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/successor.h"
#include "wire/feature_set.h"
#include "wire/ids.h"
#include "wire/messages_generated.h"

namespace sluice::serving {

/// How far a group has come on its way to the members that the catalogue names, as far as this node
/// led it.
struct MembersStanding {
  bool settled = false;
  NodeId waits_for{};  // who has to copy the log before the members change
};

/// Another node, as this one sees it.
struct PeerView {
  NodeId node;
  bool connected = false;
  std::string refusal{};  // while it is not connected: why one of the two refuses the other
};

class ClusterView {
 public:
  virtual ~ClusterView() = default;
  /// The members of the cluster, as far as this node knows.
  [[nodiscard]] virtual std::shared_ptr<const catalogue::Catalogue> members() const = 0;
  /// The same with Catalogue::founding, if this node knows it.
  [[nodiscard]] virtual catalogue::Catalogue with_founding(catalogue::Catalogue members) const {
    return members;
  }
  /// There is a connection to this node, or it is this one.
  [[nodiscard]] virtual bool reaches(NodeId node) const = 0;
  /// The same, and at the address that the catalogue lists.
  [[nodiscard]] virtual bool reaches_as_listed(NodeId node) const { return reaches(node); }
  /// The node has told this one another address than the catalogue lists.
  [[nodiscard]] virtual bool is_elsewhere(NodeId) const { return false; }
  /// This node, and who may lead.
  [[nodiscard]] virtual const group::Members& voters() const = 0;
  /// This node votes and answers.
  [[nodiscard]] virtual bool takes_part() const = 0;
  [[nodiscard]] virtual std::vector<PeerView> peers() const = 0;
  /// All groups below this number have a committed configuration in their logs.
  [[nodiscard]] virtual std::uint32_t groups_configured() const = 0;
  /// Of any member, as far as this node has heard. 0: not known.
  [[nodiscard]] virtual std::uint32_t shards_fewest() const { return 0; }
  [[nodiscard]] virtual catalogue::GroupLimit group_limit() const { return {}; }
  /// Of any placed group. 0: there is none.
  [[nodiscard]] virtual std::uint32_t replicas_most() const { return 0; }
  /// New groups avoid these nodes, the fullest first.
  [[nodiscard]] virtual std::vector<NodeId> full_nodes() const { return {}; }
  /// Of this node. Zeros: not known.
  [[nodiscard]] virtual wire::DiskSpace disk_space() const { return {}; }
  [[nodiscard]] virtual FeatureState features() const { return {}; }
  /// This process has founded the cluster, which activates its features by itself.
  [[nodiscard]] virtual bool founds_with_features() const { return false; }
  /// Deleted groups that cost nothing any more, by shard.
  [[nodiscard]] virtual std::vector<std::uint32_t> groups_forgotten() const { return {}; }
  /// Deleted groups that still have a name in the catalogue.
  [[nodiscard]] virtual std::vector<GroupId> deleted_with_names() const { return {}; }
  [[nodiscard]] virtual MembersStanding standing_of(const group::Group& group) const = 0;
};

/// For a request that needs kGroupConfig before that is active. An activation that has begun ends
/// in a moment, so the client then asks again.
[[nodiscard]] inline Errc why_inactive(const ClusterView& cluster) {
  const bool has_begun =
      has_all(cluster.features().raised, kGroupConfig) || cluster.founds_with_features();
  return has_begun ? Errc::kOverloaded : Errc::kVersionInactive;
}

}  // namespace sluice::serving
