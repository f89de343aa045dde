// The output of `sluice group list` and `sluice group describe`.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "tools/client/members.h"
#include "wire/group_options.h"

namespace sluice::tools {

/// `only_moves`: the groups that move or have to move, and what they wait for.
[[nodiscard]] std::string group_list_text(const AllNodes& all, bool only_moves, bool as_json);

/// What only the leader of a group tells. Empty: it did not answer.
struct GroupDetails {
  std::optional<GroupOptions> options{};
  std::string_view writer{};  // "none", "open" or "closed"
  std::optional<GroupOwner> owner{};
};

/// Throws Failure if the nodes do not have the group.
[[nodiscard]] std::string group_description(const AllNodes& all, GroupId group,
                                            const GroupDetails& details, bool as_json);

}  // namespace sluice::tools
