// A port that answers the discovery commands of Redis Sentinel (docs/redis/sentinel.md).
//
// A node names only its own Redis port, and only while a PING through it reaches the primary. So no
// node needs to know where clients reach another one, and the log has nothing of it. Clients
// therefore use followers too, and the other nodes tell them to ask again if one falls silent.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "engine/config.h"
#include "tools/listeners/redis/proxy/cipher.h"
#include "tools/listeners/redis/proxy/sockets.h"
#include "tools/listeners/redis/sentinel/session.h"
#include "tools/listeners/redis/sentinel/silence_check.h"

namespace sluice::redis::sentinel {

struct Options {
  std::string listen{};
  std::string name = "mymaster";
  /// This node's Redis port. An empty host stands for the one to which the client has connected.
  Place master{};
  std::map<NodeId, Place> others{};  // the Sentinel ports of other nodes
  std::uint32_t connections_max = 0;
  std::uint32_t timeout_ms = 0;  // without a primary, after which subscribers are sent away
  MakeCipher cipher{};           // empty: no TLS

  // Threads of the port call them.
  std::function<void(Fd)> admit{};  // gives the proxy a client without TLS
  std::function<std::vector<NodeId>()> connected_nodes{};
  std::function<void(const Notice&)> on_notice{};
  AddressOf address_of{};
};

class Sentinel {
 public:
  /// Opens the port. Throws Error.
  Sentinel(const Config& config, Options options);
  /// Closes the port and all connections.
  ~Sentinel();

  [[nodiscard]] std::uint16_t port() const { return port_; }

 private:
  class Worker;

  const Options options_;
  std::uint16_t port_ = 0;
  std::function<void()> stop_;
  std::thread thread_;
};

}  // namespace sluice::redis::sentinel
