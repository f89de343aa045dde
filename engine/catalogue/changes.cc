// The rules for a change of the catalogue.
#include <algorithm>
#include <utility>

#include "engine/catalogue/catalogue.h"
#include "engine/catalogue/configure.h"
#include "engine/catalogue/first_voters.h"
#include "engine/catalogue/names.h"
#include "engine/catalogue/standbys.h"
#include "wire/address.h"

namespace sluice::catalogue {
namespace {

/// Removed ones that are remembered with their address.
constexpr std::size_t kRemovedMax = 8;
/// A whole zone can be removed at once, and its groups must still find these nodes.
constexpr std::size_t kLargeRemovedMax = 64;

constexpr const char* kNoAddress =
    "the address has to be of the form HOST:PORT, as other nodes use it";

bool may_listen_at(std::string_view address) {
  return address.size() <= PeerAddress::kBytesMax && is_address(address);
}

std::unexpected<std::string> refuse(std::string why) { return std::unexpected(std::move(why)); }

std::string name(NodeId node) { return "node " + std::to_string(node.value()); }

std::string how_to_grow(const Change& change) {
  return change.may_be_large ? "" : ", or start all nodes with --batch-bytes-max of at least 64KiB";
}

bool is_zone(std::string_view zone) {
  return zone.size() <= kZoneBytesMax &&
         std::ranges::all_of(zone, [](char c) { return c > ' ' && c <= '~' && c != ','; });
}

Member* find_in(Catalogue& catalogue, NodeId node) {
  const auto found = std::ranges::find(catalogue.members, node, &Member::node);
  return found == catalogue.members.end() ? nullptr : &*found;
}

std::size_t count(const Catalogue& catalogue, State state) {
  return static_cast<std::size_t>(std::ranges::count(catalogue.members, state, &Member::state));
}

/// The oldest one. False: there is none.
bool forget_removed(Catalogue& catalogue) {
  const auto oldest = std::ranges::find(catalogue.members, State::kRemoved, &Member::state);
  if (oldest == catalogue.members.end()) return false;
  catalogue.members.erase(oldest);
  return true;
}

std::expected<Changed, std::string> join(const Catalogue& now, const Change& change) {
  if (change.token != 0) {
    const auto known = std::ranges::find(now.members, change.token, &Member::token);
    if (known != now.members.end()) return Changed{now, known->node};
  }
  if (!may_listen_at(change.address)) return refuse(kNoAddress);
  if (now.last_node.value() == ~std::uint32_t{0}) return refuse("no number is left for a new node");
  Changed changed{now, NodeId(now.last_node.value() + 1)};
  // A learner that listened there is gone: it was started anew with another directory. A voter
  // there has lost its disk, perhaps; somebody has to say that this node replaces it. The same
  // holds for a learner that may have placed groups.
  std::string zone = change.zone;
  for (Member& member : changed.catalogue.members) {
    if (member.address != change.address || member.state == State::kRemoved ||
        std::ranges::count(change.elsewhere, member.node) != 0)
      continue;
    if (zone.empty()) zone = member.zone;  // a machine with an empty disk is still in its zone
    if (member.state == State::kLearner && member.fill == Fill::kIfVoter) {
      member.state = State::kRemoved;
    }
    member.successor = member.state == State::kRemoved ? kNoNode : changed.node;
    member.in_maintenance = false;  // the machine is back, without the disk that was waited for
  }
  const Catalogue& next = changed.catalogue;
  const std::size_t living = count(next, State::kVoter) + count(next, State::kLearner);
  if (living >= (change.may_be_large ? kLargeMembersMax : kMembersMax)) {
    return refuse("the cluster has " + std::to_string(living) +
                  " members, the most that it takes; remove one first" + how_to_grow(change));
  }
  changed.catalogue.is_large |= living >= kMembersMax;
  changed.catalogue.last_node = changed.node;
  changed.catalogue.members.push_back(
      {changed.node, change.address, State::kLearner, change.token, zone});
  return changed;
}

/// `node` leaves, and `by` votes in its place if it voted.
std::expected<Changed, std::string> remove(const Catalogue& now, const Change& change, NodeId by) {
  const NodeId node = change.node;
  Changed changed{now, node};
  Member* const leaving = find_in(changed.catalogue, node);
  if (leaving == nullptr) {
    if (now.was_removed(node) && by == kNoNode) return changed;
    return refuse("there is no " + name(node));
  }
  if (by != kNoNode) {
    Member* const next = find_in(changed.catalogue, by);
    const bool is_done = leaving->state == State::kRemoved && next != nullptr;
    if (is_done && (next->state == State::kVoter || leaving->successor == by)) return changed;
    if (is_done) return refuse(name(node) + " left before; promote " + name(by) + " instead");
    // Automatic membership may have passed the vote on already.
    const bool has_vote =
        next != nullptr && next->state == State::kVoter && leaving->state == State::kLearner;
    if (next == nullptr || (next->state != State::kLearner && !has_vote) || next == leaving) {
      return refuse(name(by) + " is no learner: start a new node with 'sluice serve --join'");
    }
    if (has_vote && std::ranges::count(change.unreachable, by) != 0) {
      return refuse(name(by) + " is a voter that does not answer, and " + name(node) +
                    " is a learner. The node that leaves comes first: 'sluice member replace " +
                    std::to_string(by.value()) + " --by " + std::to_string(node.value()) + "'");
    }
    if (leaving->state == State::kVoter) next->state = State::kVoter;
    if (leaving->fill == Fill::kFilled) next->fill = Fill::kFilled;
    if (next->zone.empty()) next->zone = leaving->zone;
  }
  if (leaving->state != State::kRemoved) leaving->successor = by;
  leaving->state = State::kRemoved;
  const std::size_t left = count(changed.catalogue, State::kVoter);
  if (left == 0) return refuse(name(node) + " is the only voter; promote another node first");
  if (left < change.voters_min && left < count(now, State::kVoter)) {
    return refuse("only " + std::to_string(left) + " would vote without " + name(node) +
                  ". Start a learner with 'sluice serve --join', or shrink the cluster with "
                  "--voters " +
                  std::to_string(left) + " (in a program: voters)");
  }
  return changed;
}

std::expected<Changed, std::string> change_one(const Catalogue& now, const Change& change) {
  Changed changed{now, change.node};
  Member* const member = find_in(changed.catalogue, change.node);
  if (member == nullptr || member->state == State::kRemoved) {
    return refuse("there is no " + name(change.node) + " in the cluster");
  }
  if (change.kind == Change::Kind::kMove) {
    if (!may_listen_at(change.address)) return refuse(kNoAddress);
    // Of two nodes that have swapped their addresses, one has to be the first.
    for (const Member& other : now.members) {
      const bool is_there = other.state != State::kRemoved && other.address == change.address &&
                            std::ranges::count(change.unreachable, other.node) == 0;
      if (is_there && member->address != change.address)
        return refuse(name(other.node) + " listens at " + change.address + " already");
    }
    if (std::exchange(member->address, change.address) != change.address)
      member->successor = kNoNode;
  } else if (change.kind == Change::Kind::kSetZone) {
    member->zone = change.zone;
  } else if (change.kind == Change::Kind::kSetMaintenance) {
    member->in_maintenance = change.maintenance;
  } else {
    member->state = State::kVoter;
    if (count(changed.catalogue, State::kVoter) > kVotersMax) {
      return refuse("the cluster has " + std::to_string(kVotersMax) +
                    " voters, the most that it takes; remove one first");
    }
  }
  return changed;
}

/// The node keeps its placed groups.
std::expected<Changed, std::string> demote(const Catalogue& now, const Change& change) {
  Changed changed{now, change.node};
  Member* const voter = find_in(changed.catalogue, change.node);
  if (voter == nullptr || voter->state != State::kVoter)
    return refuse(name(change.node) + " is no voter");
  voter->state = State::kLearner;
  if (voter->fill == Fill::kIfVoter) voter->fill = Fill::kFilled;
  if (change.by != kNoNode) {
    Member* const next = find_in(changed.catalogue, change.by);
    if (next == nullptr || next == voter || next->state != State::kLearner)
      return refuse(name(change.by) + " is no learner");
    next->state = State::kVoter;
  }
  if (count(changed.catalogue, State::kVoter) == 0)
    return refuse(name(change.node) + " is the only voter");
  return changed;
}

std::expected<Changed, std::string> set_fill(const Catalogue& now, const Change& change,
                                             Fill fill) {
  if (change.nodes.empty()) return refuse("name at least one node");
  Changed changed{now, change.nodes.front()};
  for (const NodeId node : change.nodes) {
    Member* const member = find_in(changed.catalogue, node);
    if (member == nullptr || member->state == State::kRemoved) {
      return refuse("there is no " + name(node) + " in the cluster");
    }
    member->fill = fill;
  }
  return changed;
}

std::string too_few_nodes(std::size_t fit, std::uint32_t replicas) {
  return "groups with " + std::to_string(replicas) + " replicas would have only " +
         std::to_string(fit) + " nodes that take placed groups: add some with 'sluice member fill'";
}

/// Nodes that are down get no new groups, unless they are needed.
std::expected<GroupRange, std::string> range_for(const Catalogue& now, const Change& change) {
  if (change.replicas == 0) return GroupRange{{}, now.with(State::kVoter)};
  if (!is_replica_count(change.replicas)) return refuse("a placed group has 3, 5 or 7 replicas");
  std::vector<NodeId> nodes = now.fit_nodes();
  if (nodes.size() < change.replicas) return refuse(too_few_nodes(nodes.size(), change.replicas));
  for (const NodeId node : change.unreachable) {
    if (nodes.size() > change.replicas) std::erase(nodes, node);
  }
  return placed_range(now, std::move(nodes), change.replicas);
}

bool have_same_voters(const GroupRange& one, const GroupRange& other) {
  return one.voters == other.voters && one.replicas == other.replicas && one.zones == other.zones;
}

/// Forgets who voted first in the groups below `configured`. Their logs name their members, and
/// whoever has no log yet learns them from the leader.
///
/// Until then such a node must not win an election with others that know as little. So it takes a
/// node for the only voter that does not exist.
void forget_first_voters(Catalogue& catalogue, std::uint32_t configured) {
  const std::vector<NodeId> nobody{kNobody};
  auto& ranges = catalogue.ranges;
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    const std::uint32_t end =
        i + 1 < ranges.size() ? ranges[i + 1].first.value() : catalogue.groups;
    if (end <= configured) ranges[i] = {ranges[i].first, nobody};
  }
  const auto same = std::ranges::unique(ranges, have_same_voters);
  ranges.erase(same.begin(), same.end());
}

/// Why a cluster that has used the numbers below `used` cannot create the groups; empty if it can.
std::string too_many_groups(std::uint32_t used, const Change& change) {
  const std::uint64_t end = std::uint64_t{used} + change.groups;
  std::uint64_t all = 0, most = 0;
  for (std::uint32_t shard = 0; shard < change.shards; ++shard) {
    std::uint64_t here = (end + change.shards - 1 - shard) / change.shards;
    if (shard < change.groups_forgotten.size())
      here -= std::min<std::uint64_t>(here, change.groups_forgotten[shard]);
    all += here;
    most = std::max(most, here);
  }
  if (change.limit.groups != 0 && all > change.limit.groups) {
    return "the cluster has " + std::to_string(all - change.groups) + " groups, and node " +
           std::to_string(change.limit.node.value()) + " has room for " +
           std::to_string(change.limit.groups) +
           ": delete some, or give that node more memory or a larger --groups-max";
  }
  const std::uint32_t fewest = change.shards_fewest != 0 ? change.shards_fewest : change.shards;
  const std::uint32_t groups_max = std::min(kGroupsMax, fewest * kGroupsPerShardMax);
  if (!change.has_pages && all > groups_max) {
    return "the cluster has " + std::to_string(all - change.groups) + " groups, and takes " +
           std::to_string(groups_max) + " with so many shards, until 'sluice upgrade'";
  }
  if (!change.has_pages && most > kGroupsPerShardMax) {
    return "one shard would have " + std::to_string(most) + " groups, and takes " +
           std::to_string(kGroupsPerShardMax) + ": group g is on shard g mod " +
           std::to_string(change.shards);
  }
  const std::uint32_t numbers = change.has_pages ? kGroupNumbersMax : kFloorGroupNumbersMax;
  if (end <= numbers) return {};
  return "the cluster has created " + std::to_string(used) + " groups, and has numbers for " +
         std::to_string(numbers) + (change.has_pages ? "" : ", until 'sluice upgrade'");
}

std::expected<Changed, std::string> add_groups(const Catalogue& now, const Change& change) {
  Changed changed{now, kNoNode, now.creation_of(change.token, change.groups)};
  if (changed.created) return changed;
  Catalogue& next = changed.catalogue;
  const std::uint32_t first = now.groups != 0 ? now.groups : change.groups_now;
  if (change.groups == 0) return refuse("say how many groups to add");
  if (auto why = too_many_groups(first, change); !why.empty()) return refuse(std::move(why));
  if (next.ranges.size() >= kRangesMax) forget_first_voters(next, change.groups_configured);
  next.groups = first + change.groups;
  next.groups_token = change.token;
  changed.created = Creation{change.token, GroupId(first), change.groups};
  if (change.token != 0) next.creations.push_back(*changed.created);
  auto range = range_for(now, change);
  if (!range) return refuse(std::move(range.error()));
  range->first = GroupId(first);
  const GroupRange last = next.ranges.empty() ? GroupRange{{}, next.founders} : next.ranges.back();
  if (!have_same_voters(last, *range)) next.ranges.push_back(std::move(*range));
  if (next.ranges.size() > kRangesMax) {
    return refuse("some groups do not have their new members yet: try again later");
  }
  return changed;
}

/// One entry creates the group and names it, so all who ask for a name get the same group.
std::expected<Changed, std::string> add_named_group(const Catalogue& now, const Change& change) {
  if (change.groups != 1) return refuse("a name is for one group");
  if (const auto owner = owner_of_name(now, change))
    return Changed{now, kNoNode, Creation{change.token, *owner, 1}};
  auto changed = add_groups(now, change);
  // A repeated request finds its group without the name if that was renamed or deleted since.
  if (!changed || changed->catalogue == now) return changed;
  auto named = with_name(std::move(changed->catalogue), changed->created->first, change);
  if (!named) return refuse(std::move(named.error()));
  changed->catalogue = std::move(*named);
  return changed;
}

std::expected<Changed, std::string> set_name(const Catalogue& now, const Change& change) {
  auto named = with_name(now, change.group, change);
  if (!named) return refuse(std::move(named.error()));
  return Changed{std::move(*named), kNoNode};
}

/// A group of the cluster itself is always a new one: an existing group may get other data at any
/// moment.
std::expected<Changed, std::string> add_own_groups(const Catalogue& now, Change change,
                                                   std::uint32_t count) {
  change.groups = count;
  change.token = change.replicas = 0;
  return add_groups(now, change);
}

std::expected<Changed, std::string> begin_directory(const Catalogue& now, Change change) {
  if (now.directory.state == DirectoryState::kWhole || now.directory.group != change.group)
    return refuse("another node has begun a directory");
  if (now.directory.state == DirectoryState::kLost) change.limit = {};  // the old one goes soon
  std::expected<Changed, std::string> changed = Changed{now, kNoNode};
  if (change.groups != 0 || change.group == GroupId(0))
    changed = add_own_groups(now, change, std::max(change.groups, 1u));
  if (!changed) return changed;
  DirectoryPlace& next = changed->catalogue.directory;
  if (std::exchange(changed->created, {})) next.group = GroupId(changed->catalogue.groups - 1);
  if (next.catalogue_takes_names()) next.state = DirectoryState::kMoving;
  return changed;
}

Changed without_trust_in_directory(Catalogue next) {
  distrust_directory(next);
  return {std::move(next), kNoNode};
}

std::expected<Changed, std::string> add_offsets_group(const Catalogue& now, const Change& change) {
  if (now.offsets_group != GroupId(0) && now.offsets_group != GroupId(change.groups)) {
    return Changed{now, kNoNode};
  }
  auto changed = add_own_groups(now, change, 1);
  if (!changed) return changed;
  changed->catalogue.offsets_group = std::exchange(changed->created, std::nullopt)->first;
  // The last request may still be repeated. But creation_of() skips only one group.
  const bool follows_another = now.offsets_group.value() + 1 == now.groups;
  changed->catalogue.groups_token = follows_another ? 0 : now.groups_token;
  return changed;
}

Changed end_age_pause(Catalogue next, const Change& change) {
  next.age_pauses.end_at(change.now_ns);
  return {std::move(next), kNoNode};
}

std::expected<Changed, std::string> apply_kind(const Catalogue& now, const Change& change) {
  switch (change.kind) {
    case Change::Kind::kJoin:
      return join(now, change);
    case Change::Kind::kRemove:
      return remove(now, change, kNoNode);
    case Change::Kind::kReplace:
      if (change.by == kNoNode) return refuse("the new node is missing");
      return remove(now, change, change.by);
    case Change::Kind::kFill:
      return set_fill(now, change, Fill::kFilled);
    case Change::Kind::kDrain:
      return set_fill(now, change, Fill::kDrained);
    case Change::Kind::kDemote:
      return demote(now, change);
    case Change::Kind::kSetZone:
    case Change::Kind::kSetMaintenance:
    case Change::Kind::kPromote:
    case Change::Kind::kMove:
      return change_one(now, change);
    case Change::Kind::kAddGroups:
      return change.name.empty() ? add_groups(now, change) : add_named_group(now, change);
    case Change::Kind::kSetName:
      return set_name(now, change);
    case Change::Kind::kBeginDirectory:
      return begin_directory(now, change);
    case Change::Kind::kAssignDirectory:
      return assign_directory(now, change);
    case Change::Kind::kFinishDirectory:
      return finish_directory(now, change.group);
    case Change::Kind::kDistrustDirectory:
      return without_trust_in_directory(now);
    case Change::Kind::kNone:
      return Changed{now, kNoNode};
    case Change::Kind::kAddOffsetsGroup:
      return add_offsets_group(now, change);
    case Change::Kind::kConfigure:
      return configure(now, change);
    case Change::Kind::kSetStandby:
      return set_standby(now, change);
    case Change::Kind::kEndAgePause:
      return end_age_pause(now, change);
    case Change::Kind::kUnknown:
      break;
  }
  return refuse("this node does not know such a change");
}

/// True if a member takes no placed groups any more, or has left.
bool needs_fence(const Catalogue& now, const Catalogue& next) {
  return std::ranges::any_of(now.members, [&](const Member& member) {
    return (member.is_fit() && !next.is_fit(member.node)) ||
           (member.state != State::kRemoved && next.was_removed(member.node));
  });
}

/// Puts back the latest creations that fit. So they never displace a member, or refuse a change.
void keep_creations(Catalogue& catalogue, std::vector<Creation> creations) {
  auto& kept = catalogue.creations = std::move(creations);
  while (kept.size() > kCreationsMax ||
         (!kept.empty() && encode(catalogue).size() > catalogue.bytes_max())) {
    kept.erase(kept.begin());
  }
}

}  // namespace

std::expected<Changed, std::string> apply(const Catalogue& now, const Change& change) {
  if (!is_zone(change.zone)) {
    return refuse("a zone has at most " + std::to_string(kZoneBytesMax) +
                  " characters of ASCII, without spaces and commas");
  }
  auto changed = apply_kind(now, change);
  if (!changed || changed->catalogue == now) return changed;
  Catalogue& next = changed->catalogue;
  ++next.revision;
  const std::size_t fit = next.fit_nodes().size();
  if (fit < change.replicas_most && fit < now.fit_nodes().size() &&
      change.kind != Change::Kind::kJoin) {
    return refuse(too_few_nodes(fit, change.replicas_most));
  }
  if (needs_fence(now, next)) next.fence_revision = next.revision;
  next.has_placed |= change.replicas_most != 0;
  std::vector<Creation> creations = std::exchange(next.creations, {});
  const bool places = next.uses_placement();
  while (count(next, State::kRemoved) >
         (places || next.is_large ? kLargeRemovedMax : kRemovedMax)) {
    (void)forget_removed(next);
  }
  next.is_large |= places && change.may_be_large && encode(next).size() > next.bytes_max();
  while (encode(next).size() > next.bytes_max()) {
    if (forget_removed(next)) continue;
    if (!change.may_be_large || std::exchange(next.is_large, true)) {
      return refuse("the addresses of the members are too long together");
    }
  }
  keep_creations(next, std::move(creations));
  // Every node has to read it.
  if (decode(encode(changed->catalogue)) != changed->catalogue) {
    return refuse("the members do not fit into one list");
  }
  return changed;
}

Catalogue for_older_client(Catalogue catalogue) {
  constexpr std::size_t kTablesMax = 63;  // beside the root
  if (catalogue.uses_placement() || catalogue.is_large ||
      catalogue.members.size() + catalogue.ranges.size() > kTablesMax)
    catalogue.ranges.clear();
  while (catalogue.members.size() > kTablesMax) {
    if (!forget_removed(catalogue)) catalogue.members.pop_back();
  }
  // Its decoder takes at most seven.
  if (catalogue.founders.size() > kVotersMax) catalogue.founders.resize(kVotersMax);
  return catalogue;
}

std::expected<Catalogue, std::string> with_access(Catalogue now, const AccessMark& mark) {
  ++now.revision;
  now.access = mark;
  std::vector<Creation> creations = std::exchange(now.creations, {});
  while (encode(now).size() > now.bytes_max()) {
    if (!forget_removed(now)) return refuse("the addresses of the members are too long together");
  }
  keep_creations(now, std::move(creations));
  return now;
}

std::uint32_t groups_left(const Catalogue& now, Change change) {
  const std::uint32_t used = now.groups != 0 ? now.groups : change.groups_now;
  std::uint32_t fit = 0;
  for (std::uint32_t step = 1u << 31; step != 0; step /= 2) {
    change.groups = fit + step;
    if (too_many_groups(used, change).empty()) fit += step;
  }
  return fit;
}

}  // namespace sluice::catalogue
