// The life of a node in a program: its options, its start, the signals, and its stop. `sluice
// serve` adds the archive, the metrics port and the listeners to it.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "engine/config.h"
#include "engine/engine.h"
#include "tools/cli/command.h"
#include "tools/cli/stop_signal.h"
#include "tools/commands/serve.h"
#include "tools/node/notices.h"
#include "tools/node/options.h"

namespace sluice::tools {

/// Returns "HOST:PORT" with the port that the system chose.
[[nodiscard]] std::string with_port(const std::string& listen, std::uint16_t port);

/// Lets the thread of a signal drain a NodeService while that runs.
class Drain {
 public:
  void set(NodeService* service) {
    const std::lock_guard lock(mutex_);
    service_ = service;
  }
  void run() {
    const std::lock_guard lock(mutex_);
    if (service_ != nullptr) service_->drain();
  }

 private:
  std::mutex mutex_;
  NodeService* service_ = nullptr;
};

class NodeCommand : public Command {
 public:
  /// What runs beside the engine. It exists before the node joins its cluster, and is destroyed
  /// before the engine and the arguments of start().
  class Additions {
   public:
    virtual ~Additions() = default;
    virtual void set_joining(bool /*is_joining*/) {}
    /// The node says that it is ready when this returns. Throws Failure.
    virtual void start(Engine& /*engine*/, const StopSignal& /*stop*/, Drain& /*drain*/) {}
    /// Returns why an addition has stopped the engine, or nothing.
    [[nodiscard]] virtual std::string problem() { return {}; }
  };

  [[nodiscard]] const char* name() const override { return "serve"; }
  [[nodiscard]] const char* summary() const override;
  void declare(OptionSet& options) override;
  [[nodiscard]] int run(const OptionSet& options) final;

 protected:
  /// Checks further options before the node starts, and may change `config`. Throws UsageError.
  virtual void prepare(const OptionSet& /*options*/, Config& /*config*/) {}
  /// `config` outlives the result.
  [[nodiscard]] virtual std::unique_ptr<Additions> make_additions(const Config& /*config*/) {
    return std::make_unique<Additions>();
  }

 private:
  void refuse_unused(const OptionSet& options, const Config& config) const;
  void serve(Config& config, Notices& notices);

  NodeOptions node_;
  LogOptions log_;
  std::uint32_t parent_ = 0;
};

}  // namespace sluice::tools
