// The owner of a group, for people and for scripts.
#pragma once

#include <string>
#include <string_view>

#include "tools/cli/json_fwd.h"
#include "tools/client/link.h"
#include "wire/group_config.h"

namespace sluice::tools {

/// Returns "kafka topic orders, partition 3" as one printable line, or "" for an ordinary log.
[[nodiscard]] std::string owner_text(const GroupOwner& owner);
/// Precondition: the group has an owner.
[[nodiscard]] Json owner_json(const GroupOwner& owner);
/// Returns what a listener or the consumers keep in a group with this owner, or nothing.
[[nodiscard]] std::string_view shared_content(const GroupOwner& owner);

/// Asks the group's leader. One of 0.5.0 shows only whether the group is a listener's store.
Task<client::Outcome<GroupOwner>> ask_owner(admin::Cluster& cluster, GroupId group,
                                            std::uint32_t timeout_ms = 0);
/// Returns owner_text() for a note, which is not worth a long wait or a failure.
[[nodiscard]] std::string owner_for_note(Link& link, GroupId group);

}  // namespace sluice::tools
