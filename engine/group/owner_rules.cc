#include "engine/group/owner_rules.h"

#include "engine/group/owner.h"

namespace sluice::group {
namespace {

/// The kinds of owners, with a listener's two apart.
enum class Purpose : std::uint8_t {
  kPlain,
  kCopy,
  kWal,
  kMachine,
  kPartition,
  kPostgres,
  kStore,
  kPrivate
};

Purpose purpose_for(const GroupOwner& owner) {
  switch (owner.kind) {
    case GroupOwner::Kind::kNone:
    case GroupOwner::Kind::kBenchmark:
      return Purpose::kPlain;
    case GroupOwner::Kind::kCopy:
      return Purpose::kCopy;
    case GroupOwner::Kind::kWriter:
      return Purpose::kWal;
    case GroupOwner::Kind::kStateMachine:
      return Purpose::kMachine;
    case GroupOwner::Kind::kPostgres:
      return Purpose::kPostgres;
    case GroupOwner::Kind::kListener:
      return owner.topic.empty() ? Purpose::kStore : Purpose::kPartition;
    default:  // offsets, the directory, a spare, or a kind of a later release
      return Purpose::kPrivate;
  }
}

/// A fence or a record counts as soon as it is in the log: whatever passes now would lie behind it.
Purpose purpose_of(const Group& group, GroupId offsets_group) {
  const GroupOwner* recorded = &group.config.owner;
  for (const PendingTrim& pending : group.pending_trims) {
    if (pending.config && pending.config->owner) recorded = &*pending.config->owner;
  }
  const GroupOwner derived = newest_derived_owner(group, offsets_group);
  return purpose_for(is_more_specific(derived, *recorded) ? derived : *recorded);
}

bool is_of_application(Purpose purpose) {
  return purpose == Purpose::kCopy || purpose == Purpose::kWal || purpose == Purpose::kMachine;
}

}  // namespace

bool allows_append(const Group& group, GroupId offsets_group, BatchView batch, Sender sender) {
  const ProducerId producer = batch.producer_epoch() != kNoEpoch ? batch.producer() : kNoProducer;
  // A writer's records land only in an epoch that was allowed to begin. Options and admin marks are
  // no data, and group 0 needs its mark whoever owns it.
  if (batch.kind() == BatchKind::kEpoch ? producer == kOptionsProducer || producer == kAdminProducer
                                        : producer == kWriterProducer) {
    return true;
  }
  switch (purpose_of(group, offsets_group)) {
    case Purpose::kWal:
      return producer == kWriterProducer;
    case Purpose::kPostgres:
      return is_of_postgres(producer);
    case Purpose::kStore:
      return sender == Sender::kOwner || sender == Sender::kLocal;
    case Purpose::kPrivate:
      return sender == Sender::kOwner;
    default:
      return !group.producers.is_claimed_by_copy(kWholeLog);
  }
}

bool allows_trim(const Group& group, GroupId offsets_group, Sender sender) {
  const Purpose purpose = purpose_of(group, offsets_group);
  return purpose == Purpose::kPlain || sender == Sender::kOwner ||
         (is_of_application(purpose) && sender != Sender::kOperator);
}

bool allows_retention(const Group& group, GroupId offsets_group, Retention change, Sender sender) {
  const auto keeps = [](std::uint64_t limit) {
    return limit == Retention::kAll || limit == Retention::kAsBefore;
  };
  // Nothing else limits the log of an application, so an operator may set a rule for it.
  return (keeps(change.bytes) && keeps(change.age_ns)) ||
         allows_trim(group, offsets_group,
                     sender == Sender::kOperator ? Sender::kApplication : sender);
}

bool allows_machine(const Group& group, GroupId offsets_group) {
  const Purpose purpose = purpose_of(group, offsets_group);
  return purpose != Purpose::kWal && purpose != Purpose::kPostgres &&
         purpose != Purpose::kPartition && !group.may_have_history();
}

bool allows_compaction(const Group& group, GroupId offsets_group) {
  return purpose_of(group, offsets_group) != Purpose::kPostgres && !group.may_have_history();
}

bool allows_history(const Group& group, GroupId offsets_group) {
  const Purpose purpose = purpose_of(group, offsets_group);
  return group.id != GroupId(0) && !has_state(group) && purpose != Purpose::kMachine &&
         purpose != Purpose::kStore && purpose != Purpose::kPrivate;
}

bool allows_commands(const Group& group, GroupId offsets_group) {
  if (!may_refuse_appends(group, offsets_group)) return true;
  if (!allows_machine(group, offsets_group)) return false;
  return !group.producers.is_claimed_by_copy(kWholeLog) ||
         purpose_of(group, offsets_group) == Purpose::kStore;
}

bool follows_retention_of_nodes(const Group& group, GroupId offsets_group) {
  const Purpose purpose = purpose_of(group, offsets_group);
  // A copy gets no trims from its source, so it needs the limits that the original has.
  return purpose == Purpose::kPlain || purpose == Purpose::kPartition || purpose == Purpose::kCopy;
}

}  // namespace sluice::group
