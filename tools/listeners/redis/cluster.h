// The group of Redis in the cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "tools/listeners/common/blocking_cluster.h"
#include "tools/listeners/common/own_group.h"
#include "tools/listeners/redis/error.h"

namespace sluice::redis {

/// The group belongs to somebody else. Trying again does not help.
struct ForeignGroup : Error {
  using Error::Error;
};

/// Its functions throw Error if a request fails.
class Cluster final : public listeners::BlockingCluster<listeners::exception_with_message<Error>> {
 public:
  /// A request ends soon after `is_stopping` returns true.
  Cluster(const client::Options& options, GroupId group, std::uint32_t timeout_ms,
          std::function<bool()> is_stopping);

  [[nodiscard]] GroupId group() const { return group_; }

  /// Throws ForeignGroup unless the group is unused, or has Redis' mark.
  [[nodiscard]] listeners::GroupStanding look_at_group();
  /// Marks the group unless it is marked. Throws ForeignGroup. `own` is this node.
  void adopt_group(NodeId own);

  [[nodiscard]] std::string address_of(NodeId member);
  [[nodiscard]] client::AppendOutcome append(const client::AppendOptions& where,
                                             std::string_view entry);

 private:
  const GroupId group_;
};

}  // namespace sluice::redis
