#include "tools/listeners/kafka/control/replicas.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "wire/feature_set.h"

namespace sluice::kafka {
namespace {

/// Returns nothing if the node has deleted the group, or need not have it.
std::optional<Index> last_index_at(const client::NodeStatus& node, GroupId group) {
  const auto row = std::ranges::lower_bound(node.groups, group, {}, &client::GroupState::group);
  const bool is_listed = row != node.groups.end() && row->group == group;
  if (is_listed ? row->deleted || row->elsewhere : group.value() < node.listed_below)
    return std::nullopt;
  return is_listed ? row->last_index : Index{};
}

}  // namespace

bool Replicas::is_in_sync(NodeId node, GroupId group) const {
  const auto found = behind_.find(node);
  return found != behind_.end() && !found->second.contains(group);
}

bool Replicas::are_in_sync(std::span<const NodeId> nodes) const {
  return std::ranges::all_of(nodes, [&](NodeId node) {
    const auto found = behind_.find(node);
    return found != behind_.end() && found->second.empty();
  });
}

NodeId Replicas::preferred_leader(GroupId group, std::span<const NodeId> voters,
                                  std::span<const NodeId> connected,
                                  std::span<const NodeId> brokers) const {
  if (voters.empty()) return kNoNode;
  const std::size_t place = group.value() / shards_ + group.value() % shards_;
  const NodeId usual = voters[place % voters.size()];
  // A node that is down stays preferred, as in Kafka. One without a listener does not.
  if (std::ranges::binary_search(brokers, usual) || !std::ranges::binary_search(connected, usual))
    return usual;
  std::vector<NodeId> others;
  std::ranges::set_intersection(voters, brokers, std::back_inserter(others));
  return others.empty() ? usual : others[place % others.size()];
}

NodeId Replicas::preferred_in_wish(GroupId group, std::span<const NodeId> voters,
                                   std::span<const NodeId> wish, std::span<const NodeId> connected,
                                   std::span<const NodeId> brokers) {
  std::vector<NodeId> staying;
  std::ranges::copy_if(voters, std::back_inserter(staying),
                       [&](NodeId node) { return std::ranges::count(wish, node) > 0; });
  if (!staying.empty()) voters = staying;
  return Replicas(/*shards=*/1).preferred_leader(group, voters, connected, brokers);
}

bool Replicas::is_in_zone(NodeId node, std::string_view zone) const {
  const auto found = zones_.find(node);
  return found != zones_.end() && found->second == zone;
}

bool Replicas::has_zone(std::string_view zone) const {
  return std::ranges::any_of(zones_, [&](const auto& of) { return of.second == zone; });
}

NodeId Replicas::read_replica(const GroupView& group, std::span<const NodeId> brokers) const {
  std::vector<NodeId> fit;
  for (const NodeId node : group.voters()) {
    const bool leaves = group.placed && std::ranges::count(group.wish_slots, node) == 0;
    if (std::ranges::count(brokers, node) > 0 && is_in_sync(node, group.group) && !leaves)
      fit.push_back(node);
  }
  return fit.empty() ? kNoNode : fit[group.group.value() % fit.size()];
}

bool Replicas::set_zones(std::map<NodeId, std::string> zones) {
  zones_.swap(zones);
  return zones_ != zones;
}

bool Replicas::keep_only(std::span<const NodeId> connected) {
  return std::erase_if(behind_, [&](const auto& node) {
           return !std::ranges::binary_search(connected, node.first);
         }) > 0;
}

void Replicas::take(const std::vector<client::NodeStatus>& answers, std::span<const NodeId> voters,
                    std::uint64_t now_ns) {
  Ends ends;
  std::size_t votes = 0;
  for (const client::NodeStatus& node : answers) {
    if (!node.reachable || !node.takes_part) continue;
    votes += std::ranges::binary_search(voters, node.node) ? 1u : 0u;
    for (const client::GroupState& row : node.groups) {
      if (!row.deleted) ends[row.group] = std::max(ends[row.group], row.last_index);
    }
  }
  if (2 * votes <= voters.size()) return;
  Ends overdue;
  if (now_ns - old_ends_ns_ >= kLagNsMax) {
    overdue = std::exchange(old_ends_, ends);
    old_ends_ns_ = now_ns;
  }
  for (const client::NodeStatus& node : answers) {
    if (node.reachable) answered_ns_[node.node] = now_ns;
    if (node.reachable && node.takes_part) {
      judge(node, ends, overdue);
    } else if (node.reachable || now_ns - answered_ns_[node.node] >= 2 * kLagNsMax) {
      behind_.erase(node.node);
    }
  }
}

void Replicas::judge(const client::NodeStatus& node, const Ends& ends, const Ends& overdue) {
  const auto [place, is_new] = behind_.try_emplace(node.node);
  Ends needed = is_new ? ends : std::exchange(place->second, {});
  needed.insert(overdue.begin(), overdue.end());
  for (const auto& [group, index] : needed) {
    const auto end = ends.find(group);
    const std::optional<Index> last = last_index_at(node, group);
    // An end can fall: a new leader removes entries that were not committed.
    if (end != ends.end() && last && *last < std::min(index, end->second))
      place->second.insert(*end);
  }
}

}  // namespace sluice::kafka
