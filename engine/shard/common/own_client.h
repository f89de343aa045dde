// The way of a node to its own cluster, as a client.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "engine/catalogue/catalogue.h"
#include "engine/client/client.h"

namespace sluice::shard {

/// `tls_dir` must be empty in an open cluster, where other members may have no certificate.
[[nodiscard]] inline client::Options own_client_options(const catalogue::Catalogue& members,
                                                        std::string cluster_name, NodeId self,
                                                        std::uint16_t port, std::string tls_dir) {
  client::Options options{.cluster_name = std::move(cluster_name), .from_operator = true};
  // Founders that lost their disks may answer at the addresses of members.
  options.cluster_identity = members.founding;
  for (const catalogue::Member& member : members.members) {
    if (member.state == catalogue::State::kRemoved) continue;
    std::string& address = options.nodes.emplace_back(member.address);
    // A node that is alone may have been started with port 0.
    if (member.node == self && address.ends_with(":0"))
      address.replace(address.size() - 1, 1, std::to_string(port));
  }
  options.credentials.tls_dir = std::move(tls_dir);
  return options;
}

}  // namespace sluice::shard
