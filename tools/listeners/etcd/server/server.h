// Serves etcd's API on a node.
//
//   the thread of the clients   sockets, HTTP/2, short reads, watches     net/, router.h
//   the machine's thread        applies the log, and takes views          backend.h
//   the thread of long reads    large ranges, and HashKV                  reads.h
//   the controller's thread     the start, and the members                controller.h
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "engine/config.h"
#include "engine/engine.h"
#include "tools/listeners/etcd/server/options.h"

namespace sluice::etcd::server {

class Server {
 public:
  /// When it returns, the ports accept connections. The server calls `fail` later, on another
  /// thread, if it can never serve.
  ///
  /// Errors    One line of text: a port is in use, or an address is not of this machine.
  /// Lifetime  `engine` must outlive the server. `config` is the engine's.
  [[nodiscard]] static std::expected<std::unique_ptr<Server>, std::string> start(
      Engine& engine, const Config& config, Options options, std::function<void(std::string)> fail);
  /// Closes all connections, and waits for the threads.
  virtual ~Server() = default;

  /// Returns Options::listen with the real ports.
  [[nodiscard]] virtual const std::vector<Url>& urls() const = 0;
  /// Any thread may call it.
  [[nodiscard]] virtual std::string metrics() = 0;
  /// Sends the clients to other nodes, and waits some seconds at most until their calls are
  /// answered. Any thread may call it, once.
  virtual void drain() = 0;
};

}  // namespace sluice::etcd::server
