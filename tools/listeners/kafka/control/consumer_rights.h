// What a user may do with consumer groups (docs/kafka/access.md).
//
// A right on a group's name opens this group. A user who may read a numbered group needs none: it
// may use each consumer group whose topics it may read.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "tools/listeners/kafka/groups/group_rights.h"
#include "tools/listeners/kafka/rights.h"

namespace sluice::kafka {

enum class GroupUse : std::uint8_t { kChanges, kFetchesOffsets, kDescribes, kLists };

[[nodiscard]] inline bool only_looks(GroupUse use) {
  return use == GroupUse::kDescribes || use == GroupUse::kLists;
}

[[nodiscard]] inline bool needs_no_name(const Caller& caller, GroupUse use) {
  return caller.may_on_some_group(Grant::kRead) ||
         (only_looks(use) && caller.may_on_all_groups(Grant::kStatus));
}

/// Returns false if no request of this user gets past the checks of consumer_rights().
[[nodiscard]] inline bool may_ask_coordinator(const Caller& caller, GroupUse use) {
  return needs_no_name(caller, use) ||
         caller.may_on_some_name(Grant::kAnyRight, NameKind::kConsumerGroup) ||
         caller.may_on_some_name(Grant::kAnyRight, NameKind::kTopic);
}

/// The result notes its refusals, except for the groups and topics that an answer only leaves out.
[[nodiscard]] inline GroupRights consumer_rights(const std::shared_ptr<const Caller>& caller,
                                                 GroupUse use) {
  const std::uint32_t by_name =
      use == GroupUse::kChanges ? Grant::kRead : Grant::kRead | Grant::kStatus;
  const auto may_read = [caller, use, by_name](const Topic& topic) {
    const GroupId first = topic.partitions.front().group;
    if (caller->may(Grant::kRead, first) ||
        caller->may_on_name(by_name, NameKind::kTopic, topic.name))
      return true;
    if (only_looks(use)) return caller->may_on_all_groups(Grant::kStatus);
    caller->note_refusal({"kafka_consume", topic.name, first});
    return false;
  };
  const auto on_group = [caller, use, by_name](std::string_view name) {
    using enum GroupRights::OnGroup;
    if (caller->may_on_name(by_name, NameKind::kConsumerGroup, name)) return kByName;
    if (needs_no_name(*caller, use)) return kByTopics;
    if (use != GroupUse::kLists) caller->note_refusal({"kafka_consumer_group", name});
    return kNone;
  };
  return {may_read, on_group};
}

}  // namespace sluice::kafka
