// The functions of a node that its LocalClients use. A client can outlive the node, so they share
// this object.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "engine/local/local_client.h"
#include "engine/serving/local_port.h"
#include "engine/shard/common/mailbox.h"
#include "wire/ids.h"

namespace sluice {

struct LocalNode {
  ClusterId cluster;
  std::uint32_t groups = 0;
  std::uint32_t shards = 0;
  std::uint32_t batch_bytes_max = 0;
};

class LocalHost {
 public:
  virtual ~LocalHost() = default;
  [[nodiscard]] virtual LocalNode local_node() const = 0;
  /// Puts the shard's mailbox into `mailbox` before the shard hears of the port: its first call may
  /// come before this returns. False: the shard has ended, the port stays untouched, `mailbox` is
  /// nullptr.
  [[nodiscard]] virtual bool attach(ShardId shard, serving::LocalPort& port,
                                    std::shared_ptr<shard::Mailbox>& mailbox) = 0;
  /// Returns the Io that a shard uses, or has used.
  [[nodiscard]] virtual io::Io* io_of(ShardId) const { return nullptr; }
};

/// `events` outlive the client.
/// Errors  one line that says which option to change, or that descriptors are short.
[[nodiscard]] std::expected<std::unique_ptr<LocalClient>, std::string> make_local_client(
    const LocalOptions& options, std::shared_ptr<LocalHost> host, LocalEvents& events);

}  // namespace sluice
