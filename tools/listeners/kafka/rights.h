// What a user may do with topics and transactional ids (docs/kafka/access.md). A right comes from a
// grant on groups, or from one on a name. control/consumer_rights.h has the consumer groups.
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// One of `rights` is enough.
[[nodiscard]] inline bool may_on_topic(const Caller& caller, std::uint32_t rights,
                                       const Topic& topic) {
  return caller.may(rights, topic.partitions.front().group) ||
         caller.may_on_name(rights, NameKind::kTopic, topic.name);
}

[[nodiscard]] inline bool may_on_some_topic(const Caller& caller, std::uint32_t rights) {
  return caller.may_on_some_group(rights) || caller.may_on_some_name(rights, NameKind::kTopic);
}

/// Returns true if the user may create this topic, and add partitions to it.
[[nodiscard]] inline bool may_create_topic(const Caller& caller, std::string_view name) {
  return caller.may_on_all_groups(Grant::kAdmin) ||
         caller.may_on_name(Grant::kAdmin, NameKind::kTopic, name);
}

inline constexpr std::string_view kNoRightOnId =
    "the user lacks the right append on this transactional id";

/// It notes a refusal.
[[nodiscard]] inline bool may_use_transactional_id(const Caller& caller, std::string_view id) {
  if (caller.may_on_all_groups(Grant::kAdmin) ||
      caller.may_on_name(Grant::kAppend, NameKind::kTransactionalId, id))
    return true;
  caller.note_refusal({"kafka_transaction", id});
  return false;
}

}  // namespace sluice::kafka
