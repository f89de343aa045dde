// `sluice serve` for a program that runs a service on its node, such as `sluice etcd`.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "engine/config.h"
#include "engine/engine.h"
#include "tools/cli/command.h"

namespace sluice::tools {

/// The functions are called in this order.
class NodeService {
 public:
  /// Its members live until stop() has returned. Any thread may call them.
  struct Node {
    Engine& engine;
    const Config& config;
    /// Returns whether a signal has asked the node to stop.
    std::function<bool()> is_stopping;
    /// Stops the node. The command prints the text and ends with status 1.
    std::function<void(std::string)> fail;
  };

  virtual ~NodeService() = default;

  /// For --help.
  [[nodiscard]] virtual const char* summary() const = 0;
  virtual void declare(OptionSet& options) = 0;
  /// Checks the options before the node starts, and may change `config`. Throws UsageError.
  virtual void prepare(const OptionSet& options, Config& config) = 0;
  /// The node says that it is ready when this returns. Throws Failure.
  virtual void start(const Node& node) = 0;
  /// Returns lines for /metrics. The thread of that port calls it.
  [[nodiscard]] virtual std::string metrics() = 0;
  /// After a signal, while the node still runs: finishes the requests of clients, within seconds.
  /// Another thread calls it, and only between start() and stop().
  virtual void drain() noexcept {}
  /// Ends all use of the node. It is also called if start() has thrown.
  virtual void stop() noexcept = 0;
};

[[nodiscard]] std::unique_ptr<Command> make_serve_command_with(
    std::unique_ptr<NodeService> service);

}  // namespace sluice::tools
