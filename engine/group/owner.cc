#include "engine/group/owner.h"

#include "engine/group/tenure.h"

namespace sluice::group {
namespace {

using Kind = GroupOwner::Kind;

/// Services are built from writers and state machines. Whoever uses a scratch group takes it over.
int specificity_of(Kind kind) {
  switch (kind) {
    case Kind::kNone:
      return 0;
    case Kind::kBenchmark:
    case Kind::kCopy:
      return 1;
    case Kind::kWriter:
    case Kind::kStateMachine:
      return 2;
    default:
      return 3;
  }
}

bool is_default_offsets(const Group& group, GroupId offsets_group) {
  return offsets_group != GroupId(0) && group.id == offsets_group;
}

}  // namespace

GroupOwner derived_owner(GroupId id, const ProducerTable& producers, bool has_machine,
                         bool is_default_offsets, Index last) {
  const auto by_fence = [&](ProducerId producer) {
    const auto found =
        producers.has_fences() ? producers.standing(producer, true, last) : std::nullopt;
    return found && found->fence ? owner_by_fence(id, producer, found->epoch, found->next)
                                 : GroupOwner{};
  };
  // The admin mark comes first, because stored data of Redis can be in the offsets group.
  if (GroupOwner listener = by_fence(kAdminProducer); listener.kind != Kind::kNone) return listener;
  if (is_default_offsets) return {.kind = Kind::kOffsets};
  if (GroupOwner wal = by_fence(kPostgresProducer); wal.kind != Kind::kNone) return wal;
  if (has_machine) return {.kind = Kind::kStateMachine};
  if (GroupOwner wal = by_fence(kWriterProducer); wal.kind != Kind::kNone) return wal;
  return {.kind = producers.is_claimed_by_copy(last) ? Kind::kCopy : Kind::kNone};
}

bool is_more_specific(const GroupOwner& derived, const GroupOwner& recorded) {
  return specificity_of(derived.kind) > specificity_of(recorded.kind);
}

GroupOwner owner_of(const Group& group, GroupId offsets_group) {
  const bool is_marked = group.state != nullptr && group.state->marked;
  const GroupOwner derived =
      derived_owner(group.id, group.producers, is_marked, is_default_offsets(group, offsets_group),
                    group.raft.commit_index());
  return is_more_specific(derived, group.config.owner) ? derived : group.config.owner;
}

GroupOwner named_owner_of(const Group& group, GroupId offsets_group) {
  GroupOwner owner = owner_of(group, offsets_group);
  const TenureRecord* const tenure = committed_tenure(group);
  if (tenure != nullptr && owner.kind == Kind::kWriter) owner.name = tenure->owner;
  return owner;
}

ConfigRecord committed_config(const Group& group, GroupId offsets_group) {
  const auto options = group.producers.standing(kOptionsProducer, true, group.raft.commit_index());
  return {.owner = owner_of(group, offsets_group),
          .retention = group.config.retention,
          .options = options ? options_in(options->next) : GroupOptions{},
          .naming = group.config.record().naming,
          .local = group.config.local,
          .unknown = group.config.unknown};
}

GroupOwner newest_derived_owner(const Group& group, GroupId offsets_group) {
  return derived_owner(group.id, group.producers, has_machine(group),
                       is_default_offsets(group, offsets_group));
}

NewestOwners newest_owners(const Group& group, GroupId offsets_group) {
  return {.recorded = group.newest_config().owner,
          .derived = newest_derived_owner(group, offsets_group)};
}

}  // namespace sluice::group
