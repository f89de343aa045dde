#include "tools/listeners/kafka/control/state_group.h"

#include "tools/listeners/common/own_group.h"

namespace sluice::kafka {
namespace {

constexpr ProducerId kPointer = kAdminProducer;

Sequence pointer_to(GroupId group) { return kafka_mark(group).sequence; }

struct Pointer {
  ProducerEpoch epoch{};  // kNoEpoch: there is none
  GroupId group{};
  bool is_alive = false;
};

Pointer read_pointer(Cluster& cluster) {
  const auto ends = cluster.ends({GroupId(0)}, kPointer);
  if (ends.empty() || !ends.begin()->second.producer) return {};
  const client::LogEndOutcome::Producer& producer = *ends.begin()->second.producer;
  const std::uint64_t number = producer.next.value() - kAdminMarkMin.value();
  if (!producer.fence || number == 0 || number >= kGroupNumbersMax)
    throw Refusal(ErrorCode::kUnknownServerError,
                  "an application uses the producer id " + std::to_string(kProducerIdMax) +
                      " in group 0, which is reserved for Kafka's state");
  // The group must carry the same fence. A restored cluster may have given its number to another.
  const GroupId group(static_cast<std::uint32_t>(number));
  const auto own = cluster.ends({group}, kPointer);
  return {producer.epoch, group,
          own.contains(group) && listeners::has_mark(own.at(group), {producer.next})};
}

/// A restore of group 0 to an earlier index loses the pointer, but not the state group's own fence.
std::optional<GroupId> find_marked_group(Cluster& cluster) {
  std::set<GroupId> groups;
  for (std::uint32_t number = cluster.members().groups; number > 1;) groups.emplace(--number);
  for (const auto& [group, end] : cluster.ends(groups, kPointer)) {
    if (listeners::has_mark(end, {pointer_to(group)})) return group;
  }
  return std::nullopt;
}

/// A remembered token can name a group that was created long ago. Somebody may have deleted it
/// since, or have given its number to another service.
bool may_become_state_group(Cluster& cluster, GroupId group) {
  try {
    cluster.prepare({{group, Retention{}}});
  } catch (const Refusal&) {
    if (cluster.is_deleted(group)) return false;
    throw;
  }
  const auto ends = cluster.ends({group}, kPointer);
  if (ends.empty()) return false;
  const client::LogEndOutcome& end = ends.at(group);
  return listeners::has_mark(end, {pointer_to(group)}) ||
         (!end.producer && end.data_index == Index{});
}

GroupId create_state_group(Cluster& cluster, ProducerEpoch epoch) {
  // Nodes that start together send the same token, and so create one group.
  const GroupId shared = cluster.add_groups(1, 0x6B61'666B'6100'0000u + epoch.value()).first;
  return may_become_state_group(cluster, shared) ? shared
                                                 : cluster.add_groups(1, cluster.random()).first;
}

/// Deletes a group that was created for the state, after another one became the state group.
void remove_spare_group(Cluster& cluster, GroupId group) {
  const auto ends = cluster.ends({group}, kPointer);
  if (ends.empty()) return;
  const client::LogEndOutcome& end = ends.at(group);
  if (listeners::has_mark(end, {pointer_to(group)}) && end.data_index == Index{})
    (void)cluster.remove({group});
}

}  // namespace

std::optional<GroupId> find_state_group(Cluster& cluster) {
  const Pointer pointer = read_pointer(cluster);
  return pointer.is_alive ? std::optional(pointer.group) : std::nullopt;
}

OpenedStateGroup find_or_create_state_group(Cluster& cluster) {
  const Pointer old = read_pointer(cluster);
  if (old.is_alive) return {old.group};

  const ProducerEpoch epoch(static_cast<std::uint16_t>(old.epoch.value() + 1));
  if (const std::optional<GroupId> marked = find_marked_group(cluster)) {
    cluster.get(listeners::set_mark(*cluster, GroupId(0), pointer_to(*marked), epoch));
    if (const Pointer now = read_pointer(cluster); now.is_alive) return {now.group};
    throw Refusal(ErrorCode::kRequestTimedOut, "the state group is deleted");
  }

  const GroupId created = create_state_group(cluster, epoch);
  cluster.prepare({{created, Retention{Retention::kAll, Retention::kAll}}});
  cluster.get(listeners::set_mark(*cluster, created, pointer_to(created), epoch));
  cluster.get(listeners::set_mark(*cluster, GroupId(0), pointer_to(created), epoch));

  const Pointer now = read_pointer(cluster);
  if (!now.is_alive) throw Refusal(ErrorCode::kRequestTimedOut, "the new state group is deleted");
  if (now.group != created) remove_spare_group(cluster, created);
  return {now.group, old.epoch == kNoEpoch ? std::nullopt : std::optional(old.group)};
}

}  // namespace sluice::kafka
