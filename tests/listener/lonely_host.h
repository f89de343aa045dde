// A ListenerHost without a node.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "engine/listener/listener_host.h"

namespace sluice {

struct LonelyHost final : ListenerHost {
  static constexpr NodeId kNode{2};

  std::unique_ptr<ListenerConnection> accept(std::string) override { return nullptr; }
  void claim(const Claim&) override {}
  client::Options client_options() const override { return {}; }
  std::uint32_t payload_bytes_max() const override { return 0; }
  std::vector<NodeId> connected_nodes() const override { return {kNode}; }
  std::vector<NodeId> nodes_that_claim(GroupId) const override { return {}; }
};

}  // namespace sluice
