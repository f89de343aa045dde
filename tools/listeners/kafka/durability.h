// Says whether a group acknowledges only from the disk. The fsync policy can change at any time, so
// ask for each request. Any thread may ask.
#pragma once

#include <string_view>

#include "engine/config.h"
#include "engine/listener/listener_host.h"

namespace sluice::kafka {

inline constexpr std::string_view kTransactionsNeedAlways =
    "transactions need nodes with --fsync always, 'sluice config set fsync=always', or topics with "
    "flush.messages=1";

class Durability {
 public:
  /// `host` outlives it and its copies. `option` is the one with which the node was started.
  Durability(const ListenerHost& host, FsyncPolicy option)
      : host_(host), option_is_always_(option.kind == FsyncPolicy::Kind::kAlways) {}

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
