// TLS for forwarded connections, by the rules that hold between nodes (docs/operating/secure.md).
#pragma once

#include <memory>
#include <string>

#include "engine/listener/listener_host.h"
#include "tools/listeners/redis/proxy/proxy.h"

namespace sluice::tools {

/// Sets the ciphers of `proxy` for both ends. Each end must show a node's certificate, unless the
/// cluster is open. Throws Failure.
void use_node_tls(redis::ProxyOptions& proxy, const std::string& tls_dir,
                  const std::shared_ptr<ListenerHost>& host);

}  // namespace sluice::tools
