// What the server tells `sluice health`. docs/operating/monitor.md has the table of conditions.
#pragma once

#include "tools/listeners/etcd/server/context.h"
#include "wire/listener_report.h"

namespace sluice::etcd::server {

/// `serves`: false after the server has sent its clients away.
[[nodiscard]] ListenerReport conditions_of(const Context& context, bool serves);

}  // namespace sluice::etcd::server
