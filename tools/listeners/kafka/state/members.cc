#include "tools/listeners/kafka/state/members.h"

#include <algorithm>
#include <array>
#include <utility>

#include "tools/listeners/kafka/state/records.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {
namespace {

/// Returns the approximate memory of a member. Changing it changes the format.
std::size_t member_bytes(const StoredMember& member) {
  std::size_t sum = 512 + 2 * member.id.size() + member.instance_id.value_or("").size() +
                    member.rack_id.value_or("").size() + member.client_id.size() +
                    member.host.size() + member.subscription.pattern.size() +
                    4 * member.forbidden.size() +
                    8 * (member.assigned.size() + member.revoking.size());
  for (const std::string& topic : member.subscription.topics) sum += 32 + topic.size();
  if (!member.classic) return sum;
  for (const auto& [name, metadata] : member.classic->protocols)
    sum += 96 + name.size() + metadata.size();
  return sum;
}

bool adds_member_bytes(const command::StoreMembers& store, const StoredMembers& old) {
  const auto bytes_before = [&](const std::string& id) {
    const StoredMember* const member = old.find(id);
    return member != nullptr ? member_bytes(*member) : 0;
  };
  std::size_t before = 0, after = 0;
  for (const std::string& id : store.removed) before += bytes_before(id);
  for (const StoredMember& member : store.changed) {
    before += bytes_before(member.id);
    after += member_bytes(member);
  }
  return after > before;
}

}  // namespace

static void code(Codec& codec, OwnedPartition& value) {
  code_fields(codec, value.log, value.since_epoch);
}

static void code(Codec& codec, ClassicJoin::Protocol& value) {
  code(codec, value.name);
  code_bytes(codec, value.metadata);
}

static void code(Codec& codec, ClassicJoin& value) {
  code_fields(codec, value.session_ms, value.protocols);
}

static void code(Codec& codec, StoredMember& value) {
  code(codec, value.id);
  code(codec, value.instance_id, /*null_from=*/0);
  code(codec, value.rack_id, /*null_from=*/0);
  code_fields(codec, value.client_id, value.host, value.epoch, value.previous_epoch,
              value.rebalance_ms, value.subscription.topics, value.subscription.pattern,
              value.forbidden, value.assigned, value.revoking);
  if (!codec.in(3, kStateFormat)) return;
  code(codec, value.assignor);
  code(codec, value.classic, /*null_from=*/0);
}

void code(Codec& codec, command::StoreMembers& value) {
  code_fields(codec, value.term, value.group, value.revision, value.epoch, value.removed,
              value.changed);
}

void code(Codec& codec, command::SwitchProtocol& value) {
  code_fields(codec, value.term, value.group, value.to_classic, value.staying);
}

bool command::StoreMembers::needs_format_3() const {
  return std::ranges::any_of(changed, [](const StoredMember& member) {
    return !member.assignor.empty() || member.classic.has_value();
  });
}

bool ClassicJoin::offers(std::string_view protocol) const {
  return std::ranges::find(protocols, protocol, &Protocol::name) != protocols.end();
}

bool StoredMember::owns(GroupId log) const {
  return std::ranges::binary_search(assigned, log, {}, &OwnedPartition::log) ||
         std::ranges::binary_search(revoking, log, {}, &OwnedPartition::log);
}

bool StoredMember::may_commit(std::int32_t commit_epoch, GroupId log) const {
  if (commit_epoch >= epoch) return commit_epoch == epoch;
  return std::ranges::any_of(std::array{&assigned, &revoking}, [&](const auto* partitions) {
    const auto found = std::ranges::lower_bound(*partitions, log, {}, &OwnedPartition::log);
    return found != partitions->end() && found->log == log && found->since_epoch <= commit_epoch;
  });
}

const StoredMember* StoredMembers::find(std::string_view id) const {
  const auto found = members.find(id);
  return found == members.end() ? nullptr : &found->second;
}

bool StoredMembers::can_become_classic() const {
  return !members.empty() && std::ranges::all_of(members, [&](const auto& entry) {
    return entry.second.classic && entry.second.epoch == epoch;
  });
}

void StoredMembers::put(command::StoreMembers store) {
  const auto remove = [this](const std::string& id) {
    if (const auto old = members.extract(id)) size_bytes -= member_bytes(old.mapped());
  };
  revision = store.revision;
  epoch = store.epoch;
  for (const std::string& id : store.removed) remove(id);
  for (StoredMember& member : store.changed) {
    const std::string id = member.id;
    remove(id);
    size_bytes += member_bytes(member);
    members.emplace(id, std::move(member));
  }
}

/// One record for each member: all together could have more elements than a Codec reads.
void StoredMembers::write(const std::string& group,
                          const std::function<void(command::StoreMembers)>& add) const {
  if (members.empty() && (revision != 0 || epoch != 0)) add({Term{}, group, revision, epoch});
  for (const auto& [id, member] : members) add({Term{}, group, revision, epoch, {}, {member}});
}

const StoredMembers& State::members_of(std::string_view name) const {
  static const StoredMembers kNobody;
  const StoredGroup* const group = find_group(name);
  return group != nullptr ? group->consumers : kNobody;
}

/// The coordinator cannot check this itself: a change of the members may be ahead of the commit in
/// the log.
ErrorCode State::admit_member(const command::Commit& commit) const {
  const StoredMembers& group = members_of(commit.group);
  if (commit.member_id.empty() && group.members.empty()) return ErrorCode::kNone;
  const StoredMember* const member = group.find(commit.member_id);
  if (member == nullptr) return ErrorCode::kUnknownMemberId;
  const auto may_commit = [&](const command::Commit::Offset& offset) {
    return member->may_commit(commit.member_epoch, offset.log);
  };
  return std::ranges::all_of(commit.offsets, may_commit) ? ErrorCode::kNone
                                                         : ErrorCode::kStaleMemberEpoch;
}

Verdict State::run(command::StoreMembers& store, const LogEntry& entry) {
  if (store.term != entry.term) return {ErrorCode::kNotCoordinator};
  const StoredMembers& old = members_of(store.group);
  if (store.revision != old.revision) return {ErrorCode::kRebalanceInProgress};
  if (store.changed.empty() && old.members.empty()) return {};
  if (const ErrorCode error = admit(store.term, store.group, entry); error != ErrorCode::kNone)
    return {error};
  if (groups_are_full() && adds_member_bytes(store, old)) return {ErrorCode::kGroupMaxSizeReached};
  const auto group = groups_.try_emplace(store.group).first;
  if (!group->second.generation.members.empty()) return {ErrorCode::kGroupIdNotFound};
  ++store.revision;
  group->second.consumers.put(std::move(store));
  group->second.active_ms = static_cast<std::int64_t>(entry.time_ns / 1'000'000);
  settle(group);
  return {};
}

}  // namespace sluice::kafka
