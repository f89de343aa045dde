// Connects many clients to all nodes before a load begins. Only a few dial at a time, because a
// node limits the connections that have not said hello yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/bench/clients.h"

namespace sluice::tools {

/// A client connects when it has a request, so each one reads nothing from each node. Forward
/// on_read() of the clients' Events to this, and call submit() once per loop until done().
class BenchDialer {
 public:
  /// Connects the first `count` of `clients`, which outlives this.
  BenchDialer(BenchClients& clients, std::size_t count, std::vector<NodeId> nodes,
              std::uint32_t timeout_ms);

  /// Throws Failure if a client could not connect.
  void submit();
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome);

  [[nodiscard]] std::size_t connected() const { return answered_ / nodes_.size(); }
  [[nodiscard]] bool done() const { return connected() == count_; }

 private:
  BenchClients& clients_;
  const std::size_t count_;
  const std::vector<NodeId> nodes_;
  const std::uint32_t timeout_ms_;
  std::size_t begun_ = 0;     // clients
  std::size_t answered_ = 0;  // reads
  std::string problem_;
};

}  // namespace sluice::tools
