// The Kafka listener of a node: its port, its work on the shards and on a thread of its own, and
// its controller.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "engine/engine.h"
#include "tools/listeners/kafka/control/controller.h"

namespace sluice::kafka {

struct ServiceOptions {
  /// Each shard keeps read buffers and a cache of bases, beside `memory_bytes`.
  static constexpr std::size_t kShardBytes = 48u << 20;

  std::string listen;  // HOST:PORT; port 0 takes any free port
  Broker advertised;   // port 0: that of `listen`
  bool auto_create = false;
  std::uint32_t default_partitions = 1;
  std::uint32_t connections_max = 4096;
  /// For the requests and answers of all connections (net/memory.h).
  std::size_t memory_bytes = 256u << 20;
  /// For the entries and keys of one pass of compaction.
  std::size_t pass_bytes = 176u << 20;
  bool allows_tls_1_2 = false;
  std::uint32_t session_timeout_ms = 45'000;  // of the members of groups under KIP-848
  std::uint8_t replicas = 0;                  // Broker::replicas
};

class Service {
 public:
  /// When it returns, the port accepts connections.
  ///
  /// Errors    One line of text: the port is in use, or the address is not of this machine.
  /// Lifetime  `engine` must outlive the service. `config` is the engine's, and is copied.
  [[nodiscard]] static std::expected<std::unique_ptr<Service>, std::string> start(
      Engine& engine, const Config& config, const ServiceOptions& options);
  /// Closes all connections, and waits for the threads.
  virtual ~Service() = default;

  [[nodiscard]] virtual std::uint16_t port() const = 0;
  /// Any thread may call it. It blocks as Controller::report() does.
  [[nodiscard]] virtual Report report() = 0;
};

}  // namespace sluice::kafka
