#include "engine/serving/owners.h"

#include <optional>

#include "engine/access/guest.h"
#include "engine/group/owner.h"
#include "engine/serving/place.h"

namespace sluice::serving {
namespace {

using Taken = net::Connection::Taken;

/// Returns nothing unless the request has a valid owner, and no other property.
std::optional<GroupOwner> owner_in(const wire::ClientMembers& request) {
  if (request.config() == nullptr) return std::nullopt;
  const auto record = decode_config({request.config()->data(), request.config()->size()});
  if (!record || !record->owner || *record != ConfigRecord{.owner = record->owner})
    return std::nullopt;
  const bool is_none = record->owner->kind == GroupOwner::Kind::kNone;
  return is_none && *record->owner != GroupOwner{} ? std::nullopt : record->owner;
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
  const std::optional<GroupOwner> wanted = owner_in(request);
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
    // An activation that has begun ends in a moment, so the client asks again.
    const bool has_begun =
        has_all(cluster_.features().raised, kGroupConfig) || cluster_.founds_with_features();
    answer_group_change(from, id, has_begun ? Errc::kOverloaded : Errc::kVersionInactive, kNoNode,
                        "owners of groups need 'sluice upgrade' first");
  } else {
    return set(from, id, *group, *wanted);
  }
  return Taken::kYes;
}

Taken Owners::set(ClientSession& from, std::uint64_t request_id, group::Group& group,
                  const GroupOwner& wanted) {
  const auto refuse = [&](Errc code, const char* why) {
    answer_group_change(from, request_id, code, group.raft.leader(), why);
    return Taken::kYes;
  };
  const auto now = group::newest_owners(group, cluster_.members()->offsets_group);
  if (!may_set(from, group.id, now.in_force(), wanted)) {
    return refuse(from.guest->forbidden,
                  "a first owner needs the rights append and trim, and another one needs admin");
  }
  if (group::is_more_specific(now.derived, wanted))
    return refuse(Errc::kConflict, "the log shows that another service uses the group");
  if (wanted != now.recorded) {
    const group::Proposed proposed = groups_.propose_config(group, {.owner = wanted});
    if (proposed.answer == group::Proposed::Answer::kLater) return Taken::kLater;
    if (proposed.answer == group::Proposed::Answer::kRefused) return refuse(proposed.refusal, "");
  }
  // Also without a new record: the last one may be uncommitted, or this node may lead no more.
  log_ends_.ask(from.ref, request_id, {.group = group.id, .reply = EndReply::kGroupChange});
  return Taken::kYes;
}

}  // namespace sluice::serving
