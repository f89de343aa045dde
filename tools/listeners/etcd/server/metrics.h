// The server's lines for Prometheus.
#pragma once

#include <cstddef>
#include <string>

#include "tools/listeners/etcd/server/router.h"

namespace sluice::etcd::server {

/// Call it on the thread of the clients.
[[nodiscard]] std::string metrics_text(const Context& context, const Router& router, bool serves,
                                       std::size_t connection_count);

}  // namespace sluice::etcd::server
