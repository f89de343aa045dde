// Says whether a group acknowledges only from the disk. The fsync policy can change at any time, so
// ask for each request. Any thread may ask.
#pragma once

#include <string_view>

#include "engine/config.h"
#include "engine/listener/listener_host.h"
#include "wire/feature_set.h"

namespace sluice::kafka {

inline constexpr std::string_view kTransactionsNeedAlways =
    "transactions need nodes with --fsync always, 'sluice config set fsync=always', or topics with "
    "flush.messages=1";

/// Returns the value of ClusterLimits::lacks_always.
[[nodiscard]] inline bool lacks_always(const ListenerHost& host) {
  return !has_all(host.active_features(), kClusterSettings) && !host.fsync().is_always;
}

class Durability {
 public:
  /// `host` outlives it and its copies. `option` is the one with which the node was started.
  Durability(const ListenerHost& host, FsyncPolicy option)
      : host_(host), option_is_always_(option.kind == FsyncPolicy::Kind::kAlways) {}

  /// Returns false until `sluice upgrade`. flush.messages=1 has no effect then.
  [[nodiscard]] bool allows_demands() const {
    return has_all(host_.active_features(), kClusterSettings);
  }
  [[nodiscard]] ListenerHost::Fsync policy() const { return host_.fsync(); }

  /// `demands_always` is that of the group's view. If only the cluster's setting makes this node
  /// flush, the other nodes may not know it yet. They learn it from the demand in the group's log.
  [[nodiscard]] bool holds(bool demands_always) const {
    return demands_always || (option_is_always_ && policy().is_always);
  }

 private:
  const ListenerHost& host_;
  const bool option_is_always_;
};

}  // namespace sluice::kafka
