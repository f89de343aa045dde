// Kafka's SASL on top of the node's rules of access (engine/listener).
#pragma once

#include <memory>

#include "engine/listener/listener_host.h"
#include "tools/listeners/kafka/gate.h"

namespace sluice::kafka {

/// The gates follow the cluster's mode while it changes. Each keeps `host` alive.
[[nodiscard]] MakeGate make_gates(std::shared_ptr<ListenerHost> host, bool allows_tls_1_2 = false);

}  // namespace sluice::kafka
