// What a user may do with consumer groups (docs/kafka/access.md).
//
// A right or an ACL on a group's name opens this group. Without one, a user who may read a numbered
// group can only look at the consumer groups whose topics its rights let it read. An ACL on a topic
// opens no group.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "tools/listeners/kafka/groups/group_rights.h"
#include "tools/listeners/kafka/rights.h"

namespace sluice::kafka {

enum class GroupUse : std::uint8_t {
  kChanges,
  kFetchesOffsets,
  kDescribes,
  kLists,
  kSubscribes,
  kDeletes
};

/// The operations that Kafka checks for a use.
struct GroupOperations {
  std::uint32_t on_group = 0, on_topic = 0;
};

[[nodiscard]] constexpr GroupOperations operations_for(GroupUse use) {
  if (use == GroupUse::kChanges) return {Acl::kRead, Acl::kRead};
  if (use == GroupUse::kSubscribes) return {Acl::kRead, Acl::kDescribe};
  if (use == GroupUse::kDeletes) return {Acl::kDelete, Acl::kRead};
  return {Acl::kDescribe, Acl::kDescribe};
}

[[nodiscard]] inline bool only_looks(GroupUse use) {
  return use == GroupUse::kDescribes || use == GroupUse::kLists;
}

/// Such a user can delete every record anyway. `anonymous` begins so in the mode `both`.
[[nodiscard]] inline bool has_all_consumer_groups(const Caller& caller) {
  return caller.may_on_all_groups(Grant::kRead) && caller.may_on_all_groups(Grant::kTrim);
}

[[nodiscard]] inline bool needs_no_name(const Caller& caller, GroupUse use) {
  if (!only_looks(use) && use != GroupUse::kFetchesOffsets) return false;
  return caller.may_on_some_group(Grant::kRead) ||
         (only_looks(use) && caller.may_on_all_groups(Grant::kStatus));
}

/// Returns false if no request of this user gets past the checks of consumer_rights().
[[nodiscard]] inline bool may_ask_coordinator(const Caller& caller, GroupUse use) {
  return needs_no_name(caller, use) || caller.may_on_some_group(Grant::kRead) ||
         caller.may_on_some_name(Grant::kAnyRight, NameKind::kConsumerGroup) ||
         caller.may_on_some_name(Grant::kAnyRight, NameKind::kTopic) || has_some_acl(caller);
}

/// The result notes its refusals, except for the groups and topics that an answer only leaves out.
[[nodiscard]] inline GroupRights consumer_rights(const std::shared_ptr<const Caller>& caller,
                                                 GroupUse use) {
  const GroupOperations operations = operations_for(use);
  const std::uint32_t by_name =
      operations.on_group == Acl::kDescribe ? Grant::kRead | Grant::kStatus : Grant::kRead;
  const auto has_right = [caller, use, by_name](const Topic& topic) {
    const GroupId first = topic.partitions.front().group;
    if (caller->may(Grant::kRead, first) ||
        caller->may_on_name(by_name, NameKind::kTopic, topic.name))
      return true;
    if (only_looks(use)) return caller->may_on_all_groups(Grant::kStatus);
    caller->note_refusal({"kafka_consume", topic.name, first});
    return false;
  };
  const auto may_read = [caller, operations, has_right](const Topic& topic) {
    return has_acl(*caller, operations.on_topic, AclResource::kTopic, topic.name) ||
           has_right(topic);
  };
  const auto on_group = [caller, use, by_name, operations](std::string_view name) {
    using enum GroupRights::OnGroup;
    if (has_all_consumer_groups(*caller) ||
        caller->may_on_name(by_name, NameKind::kConsumerGroup, name) ||
        has_acl(*caller, operations.on_group, AclResource::kConsumerGroup, name) ||
        (use == GroupUse::kLists && has_cluster_acl(*caller, Acl::kDescribe)))
      return kByName;
    if (needs_no_name(*caller, use)) return kByTopics;
    if (use != GroupUse::kLists) caller->note_refusal({"kafka_consumer_group", name});
    return kNone;
  };
  return {may_read, on_group, has_right};
}

/// Returns Kafka's "authorized operations" on a group that the user may describe.
[[nodiscard]] inline std::int32_t group_operations(const Caller& caller, std::string_view name) {
  constexpr std::uint32_t kOfGroups =
      Acl::kRead | Acl::kDelete | Acl::kDescribe | Acl::kDescribeConfigs | Acl::kAlterConfigs;
  const bool may_change = has_all_consumer_groups(caller) ||
                          caller.may_on_name(Grant::kRead, NameKind::kConsumerGroup, name);
  return static_cast<std::int32_t>(
      Acl::kDescribe | (may_change ? Acl::kRead | Acl::kDelete : 0) |
      (caller.operations_on(AclResource::kConsumerGroup, name) & kOfGroups));
}

}  // namespace sluice::kafka
