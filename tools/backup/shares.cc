#include "tools/backup/shares.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "engine/catalogue/disasters.h"

namespace sluice::tools::backup {
namespace {

/// The cluster's planner counts a group like this too, so it finds little to move.
constexpr std::uint64_t kShareBytesMin = 16u << 20;

/// Returns the emptiest nodes in different zones, and adds the group to their `loads`.
std::vector<NodeId> choose_holders(const Layout& layout, std::uint64_t size_bytes,
                                   std::map<NodeId, std::uint64_t>& loads) {
  const auto zone_of = [&](NodeId node) -> const std::string& {
    return layout.zones[node.value() - 1];
  };
  std::vector<NodeId> chosen;
  const auto cost = [&](const auto& load) {
    const std::string& zone = zone_of(load.first);
    return std::tuple(std::ranges::count(chosen, load.first),
                      zone.empty() ? 0 : std::ranges::count(chosen, zone, zone_of), load.second);
  };
  while (chosen.size() < layout.replicas) {
    auto& [node, bytes] = *std::ranges::min_element(loads, {}, cost);
    chosen.push_back(node);
    bytes += std::max(size_bytes, kShareBytesMin);
  }
  std::ranges::sort(chosen);
  return chosen;
}

}  // namespace

Shares plan_shares(Plan& plan, const Layout& layout) {
  Shares shares{layout, {}};
  if (layout.replicas == 0) return shares;
  plan.logs.try_emplace(GroupId(0));
  raft::Configuration everywhere{catalogue::restored_voters(layout.zones, layout.replicas)};
  std::map<NodeId, std::uint64_t> loads;
  for (std::uint32_t number = 1; number <= layout.zones.size(); ++number) {
    loads[NodeId(number)] = 0;
    if (!everywhere.has_voter(NodeId(number))) everywhere.learners.emplace_back(number);
  }
  std::multimap<std::uint64_t, GroupId, std::greater<>> by_size;
  for (const auto& [id, log] : plan.logs) {
    if (id == GroupId(0) || id == plan.offsets_group || log.has_machine ||
        layout.everywhere.contains(id)) {
      shares.members[id] = everywhere;
    } else {
      by_size.emplace(log.size_bytes, id);
    }
  }
  for (const auto& [size_bytes, id] : by_size) {
    const std::vector<NodeId> voters = choose_holders(layout, size_bytes, loads);
    shares.members[id] = {.voters = voters, .wish = raft::Wish{voters}};
  }
  for (const GroupId id : plan.always) shares.members.at(id).demand.by_operator = true;
  return shares;
}

}  // namespace sluice::tools::backup
