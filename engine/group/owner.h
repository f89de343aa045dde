// Which service a group belongs to (wire/README.md, "GroupConfig").
//
// The log's records name an owner, and facts in the log can prove one. The more specific of the two
// counts, and the recorded one if they are equally specific. What facts prove needs no record: they
// survive trims, moves and backups too. So opening a writer takes no further index.
#pragma once

#include "engine/group/group.h"
#include "wire/group_config.h"

namespace sluice::group {

/// Returns the owner that the facts of a log up to `last` prove, or Kind::kNone.
[[nodiscard]] GroupOwner derived_owner(GroupId id, const ProducerTable& producers, bool has_machine,
                                       bool is_default_offsets, Index last = kWholeLog);

/// True if `derived` takes the place of `recorded`.
[[nodiscard]] bool is_more_specific(const GroupOwner& derived, const GroupOwner& recorded);

/// Returns the owner by what is committed. `offsets_group` is the cluster's default one, or 0.
[[nodiscard]] GroupOwner owner_of(const Group& group, GroupId offsets_group);
/// The same for people: a writer has the name of whoever has acquired the log.
[[nodiscard]] GroupOwner named_owner_of(const Group& group, GroupId offsets_group);
/// Returns all properties by what is committed.
[[nodiscard]] ConfigRecord committed_config(const Group& group, GroupId offsets_group);

/// Returns the owner that the facts of the whole log prove, committed or not.
[[nodiscard]] GroupOwner newest_derived_owner(const Group& group, GroupId offsets_group);

/// What a leader's log says last, committed or not. A record that it appends commits after that.
struct NewestOwners {
  GroupOwner recorded;
  GroupOwner derived;

  [[nodiscard]] const GroupOwner& in_force() const {
    return is_more_specific(derived, recorded) ? derived : recorded;
  }
};
[[nodiscard]] NewestOwners newest_owners(const Group& group, GroupId offsets_group);

}  // namespace sluice::group
