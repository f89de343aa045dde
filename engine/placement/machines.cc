#include "engine/placement/machines.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::placement {
namespace {

/// The members of one machine or zone.
using Neighbours = std::vector<const catalogue::Member*>;

std::map<std::string_view, Neighbours> members_by(const catalogue::Catalogue& members,
                                                  std::string catalogue::Member::* field) {
  std::map<std::string_view, Neighbours> sorted;
  for (const catalogue::Member& member : members.members) {
    if (member.state != catalogue::State::kRemoved) sorted[member.*field].push_back(&member);
  }
  return sorted;
}

bool are_all_in(const NodeSet& nodes, const Neighbours& members) {
  return std::ranges::all_of(members, [&](const auto* each) { return nodes.contains(each->node); });
}

}  // namespace

bool is_paused(const catalogue::Catalogue& members, const NodeSet& absent, const NodeSet& idle) {
  std::size_t machines = 0;
  std::vector<NodeId> missing;
  for (const auto& [address, machine] : members_by(members, &catalogue::Member::address)) {
    const bool is_absent = are_all_in(absent, machine);
    if (is_absent && are_all_in(idle, machine)) continue;
    ++machines;
    if (is_absent && std::ranges::none_of(machine, &catalogue::Member::in_maintenance))
      missing.push_back(machine.back()->node);
  }
  return 3 * missing.size() > machines && !std::ranges::all_of(missing, [&](NodeId node) {
           return members.share_zone(node, missing.front());
         });
}

NodeSet in_zone_outage(const catalogue::Catalogue& members, const NodeSet& absent) {
  auto zones = members_by(members, &catalogue::Member::zone);
  zones.erase("");
  const auto is_up = [&](const auto& zone) { return !are_all_in(absent, zone.second); };
  // Where each node has its own rack, every death would look like an outage.
  const bool has_enough_zones = std::ranges::count_if(zones, is_up) >= 3;
  NodeSet awaited;
  for (const auto& zone : zones) {
    if (is_up(zone) || (zone.second.size() == 1 && has_enough_zones)) continue;
    for (const catalogue::Member* member : zone.second) {
      if (member->fill != catalogue::Fill::kDrained) awaited.insert(member->node);
    }
  }
  return awaited;
}

}  // namespace sluice::placement
