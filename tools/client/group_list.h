// The output of `sluice group list` and `sluice group describe`.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "tools/client/members.h"
#include "wire/group_options.h"

namespace sluice::tools {

struct GroupListOptions {
  bool only_moves = false;  // the groups that move or have to move, and what they wait for
  bool as_json = false;
  bool all = false;  // also in a table, and if they are many
};
void print_group_list(Link& link, const GroupListOptions& options);

/// What only the leader of a group tells. Empty: it did not answer.
struct GroupDetails {
  std::optional<GroupOptions> options{};
  std::string_view writer{};  // "none", "open" or "closed"
  std::optional<GroupOwner> owner{};
  Tenure tenure{};
  std::optional<Retention> local{};
  Index local_index{};  // as in client::LogEndOutcome
};

/// Throws Failure if the nodes do not have the group.
[[nodiscard]] std::string group_description(const AllNodes& all, GroupId group,
                                            const GroupDetails& details, bool as_json);

}  // namespace sluice::tools
