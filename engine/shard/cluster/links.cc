#include "engine/shard/cluster/links.h"

#include <bit>
#include <cstdint>

#include "engine/shard/common/units.h"

namespace sluice::shard {
using replication::PeerLink;

PeerLink* Links::find(NodeId node) const {
  const auto at = std::ranges::find(links_, node, [](const auto& link) { return link->peer(); });
  return at == links_.end() ? nullptr : at->get();
}

std::string Links::refusal(NodeId node) const {
  for (const auto& link : links_) {
    if (link->peer() == node && !link->up() && !link->refusal().empty()) return link->refusal();
  }
  return {};
}

AddressMap Links::unlisted() const {
  AddressMap addresses;
  for (const auto& link : links_) {
    if (link->up() && link->is_unlisted()) addresses[link->peer()] = link->address();
  }
  return addresses;
}

std::size_t Links::peer_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(links_, &PeerLink::is_first));
}

std::uint32_t Links::shards_of(NodeId node) const {
  const auto known = shards_.find(node);
  return known != shards_.end() ? known->second : options_.identity.shards;
}

bool Links::learn_shards() {
  bool some = false;
  for (const auto& link : links_) {
    if (link->other_shards() == 0) continue;
    shards_[link->peer()] = link->other_shards();
    some = true;
  }
  return some;
}

/// The address of the catalogue first, then the one that this node was started with: it may know a
/// way that the others do not.
std::vector<std::string> Links::addresses_of(NodeId node,
                                             const catalogue::Catalogue& members) const {
  std::vector<std::string> addresses;
  if (const catalogue::Member* member = members.find(node)) addresses.push_back(member->address);
  const auto& peers = options_.config.peers;
  const auto given = std::ranges::find(peers, node, &PeerAddress::node);
  if (given != peers.end() && std::ranges::find(addresses, given->address) == addresses.end()) {
    addresses.push_back(given->address);
  }
  return addresses;
}

bool Links::dial(NodeId node, const catalogue::Catalogue& members) {
  const auto addresses = addresses_of(node, members);
  if (addresses.empty()) return true;
  if (find(node) == nullptr && !add(node, addresses, members)) return false;
  const std::vector<std::string> unlisted = options_.node->addresses.of(node);
  for (const auto& link : links_) {
    if (link->peer() == node) link->set_addresses(addresses, unlisted);
  }
  return true;
}

bool Links::add(NodeId node, const std::vector<std::string>& addresses,
                const catalogue::Catalogue& members) {
  std::uint64_t used = 0;
  for (const auto* links : {&links_, &leaving_}) {
    for (const auto& link : *links) used |= link->bit();
  }
  if (~used == 0) return false;
  const Config& config = options_.config;
  const auto lanes =
      replication::lanes_of(options_.shard, options_.identity.shards, shards_of(node));
  for (const replication::Lane lane : lanes) {
    links_.push_back(std::make_unique<PeerLink>(
        io_,
        PeerLink::Options{.peer = node,
                          .lane = lane,
                          .is_first = lane == lanes.front(),
                          .bit = std::uint64_t{1} << std::countr_one(used),
                          .addresses = addresses,
                          .self = {.cluster_name = options_.identity.cluster_name,
                                   .node = options_.identity.node,
                                   .directory = options_.identity.directory,
                                   .shard = options_.shard,
                                   .shards = options_.identity.shards,
                                   .groups = config.groups,
                                   .founders = members.founders,
                                   .access = options_.access.node.get(),
                                   .admitter = admitter_},
                          .founding = founding_,
                          .batch_bytes_max = config.batch_bytes_max,
                          .silence_ns_max = 4 * config.election_timeout_ms * kNsPerMs,
                          .beat_ns = config.heartbeat_ms * kNsPerMs,
                          .requeue_ns = config.election_timeout_ms * kNsPerMs / 10,
                          .limit = &limit_},
        commit_, directories_, events_));
  }
  std::ranges::stable_sort(links_, {}, &PeerLink::peer);
  return true;
}

bool Links::sweep_leaving() {
  std::erase_if(leaving_, [](const auto& link) { return link->gone(); });
  return !leaving_.empty();
}

void Links::let_groups_go() {
  for (const auto& link : links_) link->let_groups_go();
  for (const auto& link : leaving_) link->let_groups_go();
}

void Links::stop() {
  for (const auto& link : links_) link->stop();
}

bool Links::gone() const {
  const auto is_gone = [](const auto& link) { return link->gone(); };
  return std::ranges::all_of(links_, is_gone) && std::ranges::all_of(leaving_, is_gone);
}

}  // namespace sluice::shard
