#include "engine/serving/owners.h"

#include <optional>

#include "engine/access/guest.h"
#include "engine/group/owner.h"
#include "engine/serving/place.h"

namespace sluice::serving {
namespace {

using Taken = net::Connection::Taken;

/// Returns nothing unless the request has a valid owner or name, and no other property.
std::optional<ConfigRecord> record_in(const wire::ClientMembers& request) {
  if (request.config() == nullptr) return std::nullopt;
  const auto record = decode_config({request.config()->data(), request.config()->size()});
  if (!record || !record->owner) return std::nullopt;
  const bool binds = request.change() == wire::MemberChange::BindName;
  if (record->naming.has_value() != binds ||
      *record != ConfigRecord{.owner = record->owner, .naming = record->naming})
    return std::nullopt;
  const bool is_none = record->owner->kind == GroupOwner::Kind::kNone;
  if (is_none && *record->owner != GroupOwner{}) return std::nullopt;
  return *record;
}

/// The gate has checked the right to trim.
bool may_set(const ClientSession& from, GroupId group, const GroupOwner& now,
             const GroupOwner& wanted) {
  const bool replaces = now != GroupOwner{} && now != wanted;
  return from.guest == nullptr ||
         from.guest->rights().on(group, replaces ? Grant::kAdmin : Grant::kAppend);
}

}  // namespace

Taken Owners::take(ClientSession& from, const wire::ClientMembers& request) {
  const std::uint64_t id = request.request_id();
  const GroupId group_id(request.group());
  group::Group* const group = groups_.find_log(group_id);
  const std::optional<ConfigRecord> wanted = record_in(request);
  if (!wanted) {
    answer_group_change(from, id, Errc::kInvalidRequest, kNoNode,
                        "an owner has a kind, and texts of at most 255 printable bytes");
  } else if (group == nullptr) {
    answer_group_change(from, id, groups_.why_missing(group_id), groups_.redirect(group_id));
  } else if (groups_.awaits_leader(*group)) {
    return Taken::kLater;
  } else if (group->raft.role() != raft::Role::kLeader) {
    answer_group_change(from, id, Errc::kNotLeader, group->raft.leader());
  } else if (!groups_.is_active(kGroupConfig)) {
    answer_group_change(from, id, why_inactive(cluster_), kNoNode,
                        "owners of groups need 'sluice upgrade' first");
  } else if (wanted->naming) {
    return bind(from, id, *group, *wanted, request.only_first());
  } else {
    return set(from, id, *group, *wanted->owner, request.only_first());
  }
  return Taken::kYes;
}

Taken Owners::set(ClientSession& from, std::uint64_t request_id, group::Group& group,
                  const GroupOwner& wanted, bool only_first) {
  const auto refuse = [&](Errc code, const char* why) {
    answer_group_change(from, request_id, code, group.raft.leader(), why);
    return Taken::kYes;
  };
  const auto now = group::newest_owners(group, cluster_.members()->offsets_group);
  if (!may_set(from, group.id, now.in_force(), wanted)) {
    return refuse(from.guest->forbidden,
                  "a first owner needs the rights append and trim, and another one needs admin");
  }
  const bool has_other = now.in_force() != GroupOwner{} && now.in_force() != wanted;
  if (group::is_more_specific(now.derived, wanted) || (only_first && has_other))
    return refuse(Errc::kConflict, "the log shows that another service uses the group");
  return record(from, request_id, group,
                wanted != now.recorded ? ConfigRecord{.owner = wanted} : ConfigRecord{});
}

Taken Owners::bind(ClientSession& from, std::uint64_t request_id, group::Group& group,
                   ConfigRecord offer, bool keeps_name) {
  constexpr GroupOwner::Kind kSpare = GroupOwner::Kind::kSpare;
  const StoredConfig now = group.newest_config();
  const bool is_newer = offer.naming->version > now.naming.version;
  if (offer.naming->name != now.naming.name && (keeps_name || !is_newer)) {
    answer_group_change(from, request_id, Errc::kFenced, kNoNode, "it has another name");
    return Taken::kYes;
  }
  // The mark of a spare comes only to a new group, and goes with its first name.
  const bool marks = offer.owner->kind == kSpare && now.owner == GroupOwner{};
  const bool unmarks = now.owner.kind == kSpare && !offer.naming->name.empty();
  if (!marks) offer.owner = unmarks ? std::optional(GroupOwner{}) : std::nullopt;
  return record(from, request_id, group, is_newer ? offer : ConfigRecord{});
}

Taken Owners::record(ClientSession& from, std::uint64_t request_id, group::Group& group,
                     const ConfigRecord& change) {
  if (change != ConfigRecord{}) {
    const group::Proposed proposed = groups_.propose_config(group, change);
    if (proposed.answer == group::Proposed::Answer::kLater) return Taken::kLater;
    if (proposed.answer == group::Proposed::Answer::kRefused) {
      answer_group_change(from, request_id, proposed.refusal, group.raft.leader());
      return Taken::kYes;
    }
  }
  // Also without a new record: the last one may be uncommitted, or this node may lead no more.
  log_ends_.ask(from.ref, request_id, {.group = group.id, .reply = EndReply::kGroupChange});
  return Taken::kYes;
}

}  // namespace sluice::serving
