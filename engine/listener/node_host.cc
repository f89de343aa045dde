#include "engine/listener/node_host.h"

#include <chrono>
#include <utility>

#include "engine/listener/node_connection.h"
#include "engine/shard/common/own_client.h"
#include "wire/batch.h"

namespace sluice::listener {

NodeHost::~NodeHost() {
  node_.board->claim(this, {});
  node_.board->reports().erase(this);
}

std::unique_ptr<ListenerConnection> NodeHost::accept(std::string address) {
  return std::make_unique<NodeConnection>(*this, std::move(address));
}

client::Options NodeHost::client_options() const {
  const bool is_open = node_.access->policy()->state.mark.is_open();
  return shard::own_client_options(*node_.board->cluster()->members, node_.cluster_name, node_.id,
                                   node_.port, is_open ? "" : node_.tls_dir);
}

std::uint32_t NodeHost::payload_bytes_max() const {
  // A local client reserves the length of an entry for an atomic batch too.
  constexpr std::uint32_t kLengthBytes = 4;
  return node_.board->batch_bytes_max() - std::uint32_t{kBatchHeaderBytes} - kLengthBytes;
}

std::vector<NodeId> NodeHost::nodes_that_claim(GroupId group) const {
  const auto cluster = node_.board->cluster();
  std::vector<NodeId> nodes = cluster->connected;
  std::erase_if(nodes, [&](NodeId node) { return !cluster->claims.has(node, group); });
  return nodes;
}

void NodeHost::report_conditions(const ListenerReport& report) {
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  node_.board->reports().set(this, report, static_cast<std::uint64_t>(now.count()));
}

std::vector<NodeId> NodeHost::voting_nodes() const {
  std::vector<NodeId> voters;
  const auto members = node_.board->cluster()->members;
  for (const catalogue::Member& member : members->members) {
    if (member.state == catalogue::State::kVoter) voters.push_back(member.node);
  }
  return voters;
}

std::map<NodeId, std::string> NodeHost::zones() const {
  std::map<NodeId, std::string> found;
  const auto members = node_.board->cluster()->members;
  for (const catalogue::Member& member : members->members) {
    if (!member.zone.empty()) found[member.node] = member.zone;
  }
  return found;
}

bool NodeHost::enter(const std::string& user, std::uint64_t limit) {
  const std::lock_guard lock(mutex_);
  std::uint64_t& count = connections_[user];
  if (limit != 0 && count >= limit) return false;
  ++count;
  return true;
}

void NodeHost::leave(const std::string& user) {
  const std::lock_guard lock(mutex_);
  if (--connections_.at(user) == 0) connections_.erase(user);
}

}  // namespace sluice::listener
