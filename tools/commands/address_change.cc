#include "tools/commands/address_change.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/client/members.h"
#include "tools/commands/join.h"
#include "wire/shell_word.h"

namespace sluice::tools {
namespace {

/// If `nodes` have their figures, only a connection at the listed address counts.
bool is_reached_by_others(NodeId node, const std::vector<client::NodeStatus>& nodes) {
  return std::ranges::any_of(nodes, [node](const client::NodeStatus& other) {
    const auto peer = std::ranges::find(other.peers, node, &client::PeerState::node);
    return other.reachable && peer != other.peers.end() && peer->connected &&
           other.figures.of(Figure::kPeerMoved, node.value()) == 0;
  });
}

bool still_runs(const Config& config, const DirectoryState& directory) {
  std::vector<std::string> addresses = config.seeds;
  for (const PeerAddress& member : directory.members) {
    if (std::ranges::count(addresses, member.address) == 0) addresses.push_back(member.address);
  }
  // A slow name server must not let a copy start beside its original.
  constexpr std::uint32_t kPatienceMs = 10'000;
  ClusterOptions cluster = cluster_of(config, resolvable(addresses));
  if (cluster.cluster.empty())
    cluster = cluster_of(config, resolvable(addresses, kPatienceMs), kPatienceMs);
  if (cluster.cluster.empty()) return false;
  Link link(cluster);
  const AllNodes all = ask_all_nodes(link);
  return is_reached_by_others(directory.node, all.nodes) ||
         std::ranges::any_of(all.nodes, [&](const client::NodeStatus& node) {
           return node.reachable && node.node == directory.node;
         });
}

}  // namespace

void check_old_address(const Config& config, const DirectoryState& directory,
                       const std::string& address) {
  const auto own = std::ranges::find(directory.members, directory.node, &PeerAddress::node);
  if (own == directory.members.end() || own->address == address) return;
  // The others notice the end of a machine after four election time-outs.
  using Clock = std::chrono::steady_clock;
  const auto end = Clock::now() + std::chrono::milliseconds(6 * config.election_timeout_ms);
  while (still_runs(config, directory)) {
    if (Clock::now() >= end || config.start_stopped()) {
      throw Failure(fmt::format(
          "node {} still answers at {}, so {} is a copy of its directory: stop that node first, or "
          "start this one with an empty directory",
          directory.node.value(), own->address, config.data_dir));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

bool AddressChange::announce(Link& own, const client::MembersOutcome& members) {
  const auto member = std::ranges::find(members.members, node_, &client::Member::node);
  if (member == members.members.end() || member->state == client::Member::State::kRemoved ||
      member->address == address_)
    return true;
  const AllNodes all = ask_all_nodes(own, admin::Detail::kFigures);
  // The figures are read after the connections, so they show what these witnesses have said.
  const client::NodeStatus& self = all.nodes.front();
  if (self.figures.empty()) return false;
  if (self.figures.of(Figure::kRolledBack) != 0) {
    tell_once(Notice::Level::kError,
              fmt::format("keeps the address {}, because its directory is an old copy. If the "
                          "newer one is lost, run: sluice member move {} --address {}",
                          member->address, node_.value(), shell_word(address_)));
    return true;
  }
  if (self.figures.of(Figure::kAwaitsWitnesses) != 0 ||
      self.figures.of(Figure::kMajorityMissing) != 0 ||
      !admin::unconnected_peers(self, all.nodes).empty())
    return false;
  if (is_reached_by_others(node_, all.nodes)) {
    tell_once(Notice::Level::kWarning,
              fmt::format("keeps the address {} in place of {}, because the old one still answers",
                          member->address, address_));
    return false;
  }
  // A leader of version 0.5.0 does not reach this node, which then cannot name one.
  ClusterOptions cluster = own.options();
  cluster.timeout_ms = ClusterOptions().timeout_ms;
  for (const client::NodeStatus& node : all.nodes) {
    if (node.reachable && node.node != node_) cluster.cluster.push_back(node.address);
  }
  try {
    Link others(cluster);
    change_catalogue(others, admin::move_member(others.cluster(), node_, address_));
  } catch (const Failure& failure) {
    tell_once(Notice::Level::kWarning,
              fmt::format("has not announced the address {} yet: {}", address_, failure.what()));
    return false;
  }
  tell_once(Notice::Level::kInfo,
            fmt::format("has moved from {} to {}", member->address, address_));
  return true;
}

void AddressChange::tell_once(Notice::Level level, std::string text) {
  if (std::exchange(told_, text) != text) tell_({level, "address", std::move(text)});
}

}  // namespace sluice::tools
