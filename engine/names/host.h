// What the keeper of the names needs from its node.
#pragma once

#include <cstdint>
#include <string>

#include "engine/admin/cluster.h"
#include "wire/ids.h"

namespace sluice::names {

using admin::Outcome;
using io::Task;

class Host {
 public:
  virtual ~Host() = default;
  /// The first number from `group` on whose deletion the node has not heard of.
  [[nodiscard]] virtual GroupId next_kept(GroupId group) const = 0;
  /// True stays true. The kUnknownGroup of one node does not: it may not know a new group yet.
  [[nodiscard]] bool is_deleted(GroupId group) const { return next_kept(group) != group; }
  /// A node has denied the group. This looks for a deletion of which no news would come.
  virtual Task<> inquire(GroupId /*group*/) const { co_return; }
  [[nodiscard]] virtual std::uint32_t batch_bytes_max() const = 0;
  /// For the operator.
  virtual void warn(std::string text) = 0;
};

}  // namespace sluice::names
