#include "engine/catalogue/catalogue.h"

#include <flatbuffers/flatbuffers.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "engine/catalogue/first_voters.h"
#include "engine/catalogue/names.h"
#include "wire/messages_generated.h"
#include "wire/settings_format.h"

namespace sluice::catalogue {
namespace {

const GroupRange* range_of(const Catalogue& catalogue, GroupId group) {
  const auto after = std::ranges::upper_bound(catalogue.ranges, group, {}, &GroupRange::first);
  return after == catalogue.ranges.begin() ? nullptr : &*std::prev(after);
}

bool makes_sense(const Catalogue& catalogue) {
  const auto rises = [](const auto& list, auto projection) {
    return std::ranges::adjacent_find(list, std::ranges::greater_equal(), projection) == list.end();
  };
  const bool all_founders_vote =
      catalogue.ranges.empty() || catalogue.ranges.front().first != GroupId(0);
  // A client can meet the settings of a newer program.
  const auto is_in_range = [](const auto& each) {
    return rule_of(each.first) == nullptr || rule_of(each.first)->allows(each.second);
  };
  const auto names_groups = [&](const Creation& creation) {
    return creation.first != GroupId(0) && creation.count != 0 &&
           std::uint64_t{creation.first.value()} + creation.count <= catalogue.groups;
  };
  return std::ranges::all_of(catalogue.settings, is_in_range) &&
         std::ranges::all_of(catalogue.trial, is_in_range) &&
         catalogue.fsync_revision <= catalogue.revision &&
         catalogue.directory.state <= DirectoryState::kHeld &&
         (catalogue.names.empty() || catalogue.is_large) &&
         std::ranges::all_of(catalogue.creations, names_groups) && !catalogue.founders.empty() &&
         catalogue.founders.size() <= (all_founders_vote ? kVotersMax : kLargeMembersMax) &&
         catalogue.founders.front() != kNoNode && rises(catalogue.founders, std::identity()) &&
         !catalogue.members.empty() && catalogue.members.front().node != kNoNode &&
         rises(catalogue.members, &Member::node) &&
         catalogue.members.back().node <= catalogue.last_node &&
         rises(catalogue.ranges, &GroupRange::first) &&
         std::ranges::none_of(catalogue.ranges, [&](const GroupRange& range) {
           const std::size_t count = range.voters.size();
           if (range.replicas == 0) return count == 0 || count > kVotersMax;
           return !is_replica_count(range.replicas) || count < range.replicas ||
                  count > kLargeMembersMax || range.zones.size() != count ||
                  range.first == GroupId(0) || range.voters.front() == kNoNode ||
                  !rises(range.voters, std::identity());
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

std::vector<NodeId> Catalogue::first_voters(GroupId group) const {
  const GroupRange* const range = range_of(*this, group);
  if (range == nullptr) return founders;
  return range->replicas == 0 ? range->voters : spread_voters(*range, group);
}

bool Catalogue::starts_placed(GroupId group) const {
  const GroupRange* const range = range_of(*this, group);
  return range != nullptr && range->replicas != 0;
}

std::optional<Creation> Catalogue::creation_of(std::uint64_t token, std::uint32_t count) const {
  if (token == 0) return std::nullopt;
  const auto found = std::ranges::find(creations, token, &Creation::token);
  if (found != creations.end()) return *found;
  if (token != groups_token) return std::nullopt;
  // The list had no room for the last request. Only the default offsets group can be newer.
  const std::uint32_t end = offsets_group.value() + 1 == groups ? groups - 1 : groups;
  if (count >= end) return std::nullopt;
  return Creation{token, GroupId(end - count), count};
}

bool Catalogue::is_fit(NodeId node) const {
  const Member* const member = find(node);
  return member != nullptr && member->is_fit();
}

std::vector<NodeId> Catalogue::fit_nodes() const {
  std::vector<NodeId> nodes;
  for (const Member& member : members) {
    if (member.is_fit()) nodes.push_back(member.node);
  }
  return nodes;
}

bool Catalogue::share_zone(NodeId one, NodeId other) const {
  const Member *const a = find(one), *const b = find(other);
  return one == other || (a != nullptr && b != nullptr && !a->zone.empty() && a->zone == b->zone);
}

bool Catalogue::uses_placement() const {
  return has_placed ||
         std::ranges::any_of(ranges, [](const GroupRange& range) { return range.replicas != 0; }) ||
         std::ranges::any_of(members,
                             [](const Member& member) { return member.fill != Fill::kIfVoter; });
}

std::size_t Catalogue::bytes_max() const {
  constexpr std::size_t kFieldBytes = 24;  // at most, beside its text
  const std::size_t names_bytes = names.empty() ? 0 : encode_names(names).size() + kFieldBytes;
  return (is_large ? 32u << 10 : 2560) + names_bytes;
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
  distrust_directory(now);
  return now;
}

std::vector<std::byte> encode(const Catalogue& catalogue) {
  flatbuffers::FlatBufferBuilder out;
  std::vector<std::uint32_t> founders;
  for (const NodeId node : catalogue.founders) founders.push_back(node.value());
  std::vector<flatbuffers::Offset<wire::Member>> members;
  for (const Member& member : catalogue.members) {
    const auto address = out.CreateString(member.address);
    const auto zone = member.zone.empty() ? 0 : out.CreateString(member.zone);
    members.push_back(wire::CreateMember(out, member.node.value(), address,
                                         static_cast<wire::MemberState>(member.state), member.token,
                                         zone, static_cast<std::uint8_t>(member.fill),
                                         member.in_maintenance, member.successor.value()));
  }
  std::vector<flatbuffers::Offset<wire::GroupRange>> ranges;
  for (const GroupRange& range : catalogue.ranges) {
    std::vector<std::uint32_t> voters;
    for (const NodeId node : range.voters) voters.push_back(node.value());
    const auto voter_list = out.CreateVector(voters);
    const auto zones = range.zones.empty() ? 0 : out.CreateVector(range.zones);
    ranges.push_back(
        wire::CreateGroupRange(out, range.first.value(), voter_list, range.replicas, zones));
  }
  std::vector<wire::Creation> creations;
  for (const Creation& creation : catalogue.creations)
    creations.emplace_back(creation.token, creation.first.value(), creation.count);
  const auto creation_list = creations.empty() ? 0 : out.CreateVectorOfStructs(creations);
  const auto settings = encode_settings(out, catalogue.settings);
  const auto trial = encode_settings(out, catalogue.trial);
  const auto names = catalogue.names.empty() ? 0 : out.CreateString(encode_names(catalogue.names));
  const std::vector<std::uint64_t>& bounds = catalogue.age_pauses.bounds();
  const auto pauses = bounds.empty() ? 0 : out.CreateVector(bounds);
  const auto standbys =
      catalogue.standbys.empty() ? 0 : out.CreateVector(encode_standbys(catalogue.standbys));
  const auto range_list = out.CreateVector(ranges);
  const auto founder_list = out.CreateVector(founders);
  const auto member_list = out.CreateVector(members);
  const AccessMark& mark = catalogue.access;
  const wire::AccessMark access(mark.revision, mark.term, mark.origin, mark.attempt,
                                static_cast<std::uint8_t>(mark.mode), 0, 0);
  out.Finish(wire::CreateCatalogue(
      out, catalogue.revision, founder_list, catalogue.last_node.value(), member_list,
      catalogue.groups, range_list, catalogue.groups_token,
      mark == AccessMark{} ? nullptr : &access, catalogue.founding, catalogue.offsets_group.value(),
      catalogue.fence_revision, catalogue.is_large, catalogue.has_placed, creation_list, settings,
      trial, catalogue.trial_end_ns, catalogue.fsync_revision, names, pauses, standbys,
      catalogue.directory.group.value(), std::to_underlying(catalogue.directory.state)));
  const auto bytes = std::as_bytes(std::span(out.GetBufferPointer(), out.GetSize()));
  return {bytes.begin(), bytes.end()};
}

Result<Catalogue> decode(std::span<const std::byte> bytes) {
  // In a batch it stands at any multiple of 4, and the reader wants one of 8.
  std::vector<std::uint64_t> aligned(bytes.size() / 8 + 1);
  if (!bytes.empty()) std::memcpy(aligned.data(), bytes.data(), bytes.size());
  const auto* const begin = reinterpret_cast<const std::uint8_t*>(aligned.data());
  flatbuffers::Verifier verifier(begin, bytes.size(), /*max_depth=*/8, /*max_tables=*/256);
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
          member->state() > wire::MemberState::Removed ||
          member->fill() > static_cast<std::uint8_t>(Fill::kDrained)) {
        return fail(Errc::kBadContent);
      }
      catalogue.members.push_back(
          {NodeId(member->node()), member->address() != nullptr ? member->address()->str() : "",
           static_cast<State>(member->state()), member->token(),
           flatbuffers::GetString(member->zone()), static_cast<Fill>(member->fill()),
           member->maintenance(), NodeId(member->successor())});
    }
  }
  catalogue.groups = stored->groups();
  catalogue.groups_token = stored->groups_token();
  catalogue.founding = stored->founding();
  catalogue.fence_revision = stored->fence_revision();
  catalogue.is_large = stored->is_large();
  catalogue.has_placed = stored->has_placed();
  catalogue.settings = decode_settings(stored->settings());
  catalogue.trial = decode_settings(stored->trial());
  catalogue.trial_end_ns = stored->trial_end_ns();
  catalogue.fsync_revision = stored->fsync_revision();
  auto names = decode_names(flatbuffers::GetStringView(stored->names()));
  if (!names || flatbuffers::GetStringView(stored->names()).size() > kGroupNamesBytesMax)
    return fail(Errc::kBadContent);
  catalogue.directory = {GroupId(stored->directory_group()),
                         DirectoryState{stored->directory_state()}};
  catalogue.names = std::move(*names);
  catalogue.offsets_group = GroupId(stored->offsets_group());
  if (const wire::AccessMark* const mark = stored->access()) {
    catalogue.access = {mark->revision(), mark->term(), mark->attempt(), mark->origin(),
                        static_cast<AccessMode>(mark->mode())};
    if (!catalogue.access.makes_sense()) return fail(Errc::kBadContent);
  }
  if (stored->ranges() != nullptr) {
    for (const wire::GroupRange* range : *stored->ranges()) {
      catalogue.ranges.push_back({GroupId(range->first()), {}, range->replicas()});
      if (range->zones() != nullptr)
        catalogue.ranges.back().zones.assign(range->zones()->begin(), range->zones()->end());
      if (range->voters() == nullptr) return fail(Errc::kBadContent);
      for (const std::uint32_t node : *range->voters()) {
        catalogue.ranges.back().voters.emplace_back(node);
      }
    }
  }
  if (stored->creations() != nullptr) {
    // The verifier checks the alignment of a vector's length, but not that of its elements.
    if ((stored->creations()->Data() - begin) % 8 != 0) return fail(Errc::kBadContent);
    for (const wire::Creation* each : *stored->creations())
      catalogue.creations.push_back({each->token(), GroupId(each->first()), each->count()});
  }
  if (const auto* const bounds = stored->age_pauses()) {
    if ((bounds->Data() - begin) % 8 != 0) return fail(Errc::kBadContent);
    auto pauses = AgePauses::of({bounds->data(), bounds->size()});
    if (!pauses) return fail(Errc::kBadContent);
    catalogue.age_pauses = std::move(*pauses);
  }
  if (const auto* const list = stored->standbys()) {
    auto standbys = decode_standbys({list->data(), list->size()});
    if (!standbys) return fail(Errc::kBadContent);
    catalogue.standbys = std::move(*standbys);
  }
  // Compared as this node writes it: in `bytes` several members may share one long address.
  // left_alone() changes numbers, which may take a few bytes more.
  if (!makes_sense(catalogue) || encode(catalogue).size() > catalogue.bytes_max() + 64) {
    return fail(Errc::kBadContent);
  }
  return catalogue;
}

}  // namespace sluice::catalogue
