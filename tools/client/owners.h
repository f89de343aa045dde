// The owner of a group, as the commands show and respect it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/cli/json_fwd.h"
#include "tools/cli/option_set.h"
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
/// A leader refuses what a group's owner forbids with the code for a missing right. Returns the
/// owner if it may be the cause of such a refusal.
[[nodiscard]] std::optional<GroupOwner> owner_behind(Errc refusal, Link& link, GroupId group);

/// `--force` and `--token` of the commands that delete entries.
class OwnerOverride {
 public:
  /// `prefix` begins its help.
  void declare(OptionSet& options, std::string_view prefix = {});
  /// Call it before the request for a group. Returns the writer that the request must name.
  /// Throws Failure if the token is not that of the log's owner.
  Sequence apply(Link& link, GroupId group) const;
  /// Throws Failure if the group's owner is why a request has failed. `group_text` names the group.
  void explain(Errc code, Link& link, GroupId group, const std::string& group_text) const;

 private:
  bool is_forced_ = false;
  std::uint64_t token_ = 0;
};

}  // namespace sluice::tools
