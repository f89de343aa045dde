#include "engine/catalogue/catalogue.h"

#include <flatbuffers/flatbuffers.h>

#include <algorithm>
#include <cstring>
#include <string_view>
#include <utility>

#include "wire/address.h"
#include "wire/messages_generated.h"

namespace sluice::catalogue {
namespace {

/// Removed ones that are remembered with their address.
constexpr std::size_t kRemovedMax = 8;
/// It has to fit into the smallest batch, and beside the producers into the record of a trim.
constexpr std::size_t kCatalogueBytesMax = 2560;
/// What others send may be as large. left_alone() changes numbers, which may take a few bytes more.
constexpr std::size_t kDecodedBytesMax = kCatalogueBytesMax + 64;

constexpr const char* kNoAddress =
    "the address has to be of the form HOST:PORT, as other nodes use it";

bool may_listen_at(std::string_view address) {
  return address.size() <= PeerAddress::kBytesMax && is_address(address);
}

std::unexpected<std::string> refuse(std::string why) { return std::unexpected(std::move(why)); }

std::string name(NodeId node) { return "node " + std::to_string(node.value()); }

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

/// nullptr, or the living member that listens at `address`.
const Member* listens_at(const Catalogue& catalogue, const std::string& address) {
  const auto found = std::ranges::find_if(catalogue.members, [&](const Member& member) {
    return member.state != State::kRemoved && member.address == address;
  });
  return found == catalogue.members.end() ? nullptr : &*found;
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
  // there has lost its disk, perhaps; somebody has to say that this node replaces it.
  for (Member& member : changed.catalogue.members) {
    const bool is_gone = member.state == State::kLearner && member.address == change.address;
    if (is_gone) member.state = State::kRemoved;
  }
  const Catalogue& next = changed.catalogue;
  if (count(next, State::kVoter) + count(next, State::kLearner) >= kMembersMax) {
    return refuse("the cluster has " + std::to_string(kMembersMax) +
                  " members, the most that it takes; remove one first");
  }
  changed.catalogue.last_node = changed.node;
  changed.catalogue.members.push_back(
      {changed.node, change.address, State::kLearner, change.token});
  return changed;
}

/// `node` leaves, and `by` votes in its place if it voted.
std::expected<Changed, std::string> remove(const Catalogue& now, NodeId node, NodeId by) {
  Changed changed{now, node};
  Member* const leaving = find_in(changed.catalogue, node);
  if (leaving == nullptr) {
    if (now.was_removed(node) && by == kNoNode) return changed;
    return refuse("there is no " + name(node));
  }
  if (by != kNoNode) {
    Member* const next = find_in(changed.catalogue, by);
    const bool is_done = leaving->state == State::kRemoved && next != nullptr;
    if (is_done && next->state == State::kVoter) return changed;
    if (is_done) return refuse(name(node) + " left before; promote " + name(by) + " instead");
    if (next == nullptr || next->state != State::kLearner || next == leaving) {
      return refuse(name(by) + " is no learner: start a new node with 'sluice serve --join'");
    }
    if (leaving->state == State::kVoter) next->state = State::kVoter;
  }
  leaving->state = State::kRemoved;
  if (count(changed.catalogue, State::kVoter) == 0) {
    return refuse(name(node) + " is the only voter; promote another node first");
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
    const Member* const other = listens_at(now, change.address);
    if (other != nullptr && other->node != change.node) {
      return refuse(name(other->node) + " listens at " + change.address + " already");
    }
    member->address = change.address;
  } else {
    member->state = State::kVoter;
    if (count(changed.catalogue, State::kVoter) > kVotersMax) {
      return refuse("the cluster has " + std::to_string(kVotersMax) +
                    " voters, the most that it takes; remove one first");
    }
  }
  return changed;
}

/// Forgets who voted first in the groups below `configured`. Their logs name their members, and
/// whoever has no log yet learns them from the leader.
///
/// Until then such a node must not win an election with others that know as little. So it takes a
/// node for the only voter that does not exist.
void forget_first_voters(Catalogue& catalogue, std::uint32_t configured) {
  const std::vector<NodeId> nobody{NodeId(0xFFFF'FFFF)};
  auto& ranges = catalogue.ranges;
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    const std::uint32_t end =
        i + 1 < ranges.size() ? ranges[i + 1].first.value() : catalogue.groups;
    if (end <= configured) ranges[i].voters = nobody;
  }
  const auto same = std::ranges::unique(ranges, {}, &GroupRange::voters);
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
  const std::uint32_t fewest = change.shards_fewest != 0 ? change.shards_fewest : change.shards;
  const std::uint32_t groups_max = std::min(kGroupsMax, fewest * kGroupsPerShardMax);
  if (all > groups_max) {
    return "the cluster has " + std::to_string(all - change.groups) + " groups, and takes " +
           std::to_string(groups_max) + " with so many shards" +
           (change.groups_forgotten.empty() ? ". Deleted groups count until 'sluice upgrade'" : "");
  }
  if (most > kGroupsPerShardMax) {
    return "one shard would have " + std::to_string(most) + " groups, and takes " +
           std::to_string(kGroupsPerShardMax) + ": group g is on shard g mod " +
           std::to_string(change.shards);
  }
  if (end <= kGroupNumbersMax) return {};
  return "the cluster has created " + std::to_string(used) + " groups, and has numbers for " +
         std::to_string(kGroupNumbersMax);
}

std::expected<Changed, std::string> add_groups(const Catalogue& now, const Change& change) {
  constexpr std::size_t kRangesMax = 16;
  Changed changed{now, kNoNode};
  if (change.token != 0 && change.token == now.groups_token) return changed;
  Catalogue& next = changed.catalogue;
  const std::uint32_t first = now.groups != 0 ? now.groups : change.groups_now;
  if (change.groups == 0) return refuse("say how many groups to add");
  if (auto why = too_many_groups(first, change); !why.empty()) return refuse(std::move(why));
  if (next.ranges.size() >= kRangesMax) forget_first_voters(next, change.groups_configured);
  next.groups = first + change.groups;
  next.groups_token = change.token;
  const std::vector<NodeId> voters = now.with(State::kVoter);
  if (next.first_voters(GroupId(first)) != voters) next.ranges.push_back({GroupId(first), voters});
  if (next.ranges.size() > kRangesMax) {
    return refuse("some groups do not have their new members yet: try again later");
  }
  return changed;
}

/// The group is always a new one: an existing group may get other data at any moment.
std::expected<Changed, std::string> add_offsets_group(const Catalogue& now, Change change) {
  if (now.offsets_group != GroupId(0) && now.offsets_group != GroupId(change.groups)) {
    return Changed{now, kNoNode};
  }
  change.groups = 1;
  change.token = 0;
  auto changed = add_groups(now, change);
  if (!changed) return changed;
  changed->catalogue.offsets_group = GroupId(changed->catalogue.groups - 1);
  changed->catalogue.groups_token = now.groups_token;  // that request may still be repeated
  return changed;
}

std::expected<Changed, std::string> apply_kind(const Catalogue& now, const Change& change) {
  switch (change.kind) {
    case Change::Kind::kJoin:
      return join(now, change);
    case Change::Kind::kRemove:
      return remove(now, change.node, kNoNode);
    case Change::Kind::kReplace:
      if (change.by == kNoNode) return refuse("the new node is missing");
      return remove(now, change.node, change.by);
    case Change::Kind::kPromote:
    case Change::Kind::kMove:
      return change_one(now, change);
    case Change::Kind::kAddGroups:
      return add_groups(now, change);
    case Change::Kind::kAddOffsetsGroup:
      return add_offsets_group(now, change);
  }
  return refuse("this node does not know such a change");
}

bool makes_sense(const Catalogue& catalogue) {
  const auto rises = [](const auto& list, auto projection) {
    return std::ranges::adjacent_find(list, std::ranges::greater_equal(), projection) == list.end();
  };
  return !catalogue.founders.empty() && catalogue.founders.size() <= kVotersMax &&
         catalogue.founders.front() != kNoNode && rises(catalogue.founders, std::identity()) &&
         !catalogue.members.empty() && catalogue.members.front().node != kNoNode &&
         rises(catalogue.members, &Member::node) &&
         catalogue.members.back().node <= catalogue.last_node &&
         rises(catalogue.ranges, &GroupRange::first) &&
         std::ranges::none_of(catalogue.ranges, [](const GroupRange& range) {
           return range.voters.empty() || range.voters.size() > kVotersMax;
         });
}

}  // namespace

const Member* Catalogue::find(NodeId node) const {
  const auto found = std::ranges::find(members, node, &Member::node);
  return found == members.end() ? nullptr : &*found;
}

bool Catalogue::was_removed(NodeId node) const {
  const Member* const member = find(node);
  return member != nullptr ? member->state == State::kRemoved : revision > 0 && node <= last_node;
}

std::vector<NodeId> Catalogue::with(State state) const {
  std::vector<NodeId> nodes;
  for (const Member& member : members) {
    if (member.state == state) nodes.push_back(member.node);
  }
  return nodes;
}

const std::vector<NodeId>& Catalogue::first_voters(GroupId group) const {
  const std::vector<NodeId>* voters = &founders;
  for (const GroupRange& range : ranges) {
    if (range.first <= group) voters = &range.voters;
  }
  return *voters;
}

Catalogue founded_by(std::span<const PeerAddress> peers) {
  Catalogue catalogue;
  for (const PeerAddress& peer : peers) {
    catalogue.founders.push_back(peer.node);
    catalogue.members.push_back({peer.node, peer.address, State::kVoter, 0});
  }
  std::ranges::sort(catalogue.founders);
  std::ranges::sort(catalogue.members, {}, &Member::node);
  catalogue.last_node = catalogue.founders.back();
  return catalogue;
}

Catalogue left_alone(Catalogue now, NodeId node) {
  constexpr std::uint64_t kChangesMax = 0xFFFF;  // that may be under way
  constexpr std::uint32_t kJoinsMax = 1000;      // likewise
  now.revision = (now.revision | kChangesMax) + 1;
  now.last_node = NodeId(std::max(now.last_node.value(), now.last_node.value() + kJoinsMax));
  for (Member& member : now.members) {
    member.state = member.node == node ? State::kVoter : State::kRemoved;
  }
  return now;
}

std::vector<std::byte> encode(const Catalogue& catalogue) {
  flatbuffers::FlatBufferBuilder out;
  std::vector<std::uint32_t> founders;
  for (const NodeId node : catalogue.founders) founders.push_back(node.value());
  std::vector<flatbuffers::Offset<wire::Member>> members;
  for (const Member& member : catalogue.members) {
    const auto address = out.CreateString(member.address);
    members.push_back(wire::CreateMember(out, member.node.value(), address,
                                         static_cast<wire::MemberState>(member.state),
                                         member.token));
  }
  std::vector<flatbuffers::Offset<wire::GroupRange>> ranges;
  for (const GroupRange& range : catalogue.ranges) {
    std::vector<std::uint32_t> voters;
    for (const NodeId node : range.voters) voters.push_back(node.value());
    const auto voter_list = out.CreateVector(voters);
    ranges.push_back(wire::CreateGroupRange(out, range.first.value(), voter_list));
  }
  const auto range_list = out.CreateVector(ranges);
  const auto founder_list = out.CreateVector(founders);
  const auto member_list = out.CreateVector(members);
  const AccessMark& mark = catalogue.access;
  const wire::AccessMark access(mark.revision, mark.term, mark.origin, mark.attempt,
                                static_cast<std::uint8_t>(mark.mode), 0, 0);
  out.Finish(wire::CreateCatalogue(out, catalogue.revision, founder_list,
                                   catalogue.last_node.value(), member_list, catalogue.groups,
                                   range_list, catalogue.groups_token,
                                   mark == AccessMark{} ? nullptr : &access, catalogue.founding,
                                   catalogue.offsets_group.value()));
  const auto bytes = std::as_bytes(std::span(out.GetBufferPointer(), out.GetSize()));
  return {bytes.begin(), bytes.end()};
}

Result<Catalogue> decode(std::span<const std::byte> bytes) {
  // In a batch it stands at any multiple of 4, and the reader wants one of 8.
  std::vector<std::uint64_t> aligned(bytes.size() / 8 + 1);
  if (!bytes.empty()) std::memcpy(aligned.data(), bytes.data(), bytes.size());
  const auto* const begin = reinterpret_cast<const std::uint8_t*>(aligned.data());
  flatbuffers::Verifier verifier(begin, bytes.size(), /*max_depth=*/8, /*max_tables=*/64);
  if (!verifier.VerifyBuffer<wire::Catalogue>(nullptr)) return fail(Errc::kBadContent);
  const auto* stored = flatbuffers::GetRoot<wire::Catalogue>(begin);
  Catalogue catalogue{.revision = stored->revision(),
                      .founders = {},
                      .last_node = NodeId(stored->last_node()),
                      .members = {}};
  if (stored->founders() != nullptr) {
    for (const std::uint32_t node : *stored->founders()) catalogue.founders.emplace_back(node);
  }
  if (stored->members() != nullptr) {
    for (const wire::Member* member : *stored->members()) {
      if (member->state() < wire::MemberState::Voter ||
          member->state() > wire::MemberState::Removed) {
        return fail(Errc::kBadContent);
      }
      catalogue.members.push_back({NodeId(member->node()),
                                   member->address() != nullptr ? member->address()->str() : "",
                                   static_cast<State>(member->state()), member->token()});
    }
  }
  catalogue.groups = stored->groups();
  catalogue.groups_token = stored->groups_token();
  catalogue.founding = stored->founding();
  catalogue.offsets_group = GroupId(stored->offsets_group());
  if (const wire::AccessMark* const mark = stored->access()) {
    catalogue.access = {mark->revision(), mark->term(), mark->attempt(), mark->origin(),
                        static_cast<AccessMode>(mark->mode())};
    if (!catalogue.access.makes_sense()) return fail(Errc::kBadContent);
  }
  if (stored->ranges() != nullptr) {
    for (const wire::GroupRange* range : *stored->ranges()) {
      catalogue.ranges.push_back({GroupId(range->first()), {}});
      if (range->voters() == nullptr) return fail(Errc::kBadContent);
      for (const std::uint32_t node : *range->voters()) {
        catalogue.ranges.back().voters.emplace_back(node);
      }
    }
  }
  // Compared as this node writes it: in `bytes` several members may share one long address.
  if (!makes_sense(catalogue) || encode(catalogue).size() > kDecodedBytesMax) {
    return fail(Errc::kBadContent);
  }
  return catalogue;
}

std::expected<Changed, std::string> apply(const Catalogue& now, const Change& change) {
  auto changed = apply_kind(now, change);
  if (!changed || changed->catalogue == now) return changed;
  ++changed->catalogue.revision;
  while (count(changed->catalogue, State::kRemoved) > kRemovedMax) {
    (void)forget_removed(changed->catalogue);
  }
  while (encode(changed->catalogue).size() > kCatalogueBytesMax) {
    if (!forget_removed(changed->catalogue)) {
      return refuse("the addresses of the members are too long together");
    }
  }
  // Every node has to read it.
  if (decode(encode(changed->catalogue)) != changed->catalogue) {
    return refuse("the members do not fit into one list");
  }
  return changed;
}

std::expected<Catalogue, std::string> with_access(Catalogue now, const AccessMark& mark) {
  ++now.revision;
  now.access = mark;
  while (encode(now).size() > kCatalogueBytesMax) {
    if (!forget_removed(now)) return refuse("the addresses of the members are too long together");
  }
  return now;
}

}  // namespace sluice::catalogue
