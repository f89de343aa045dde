// What a group of a running cluster is for, as its leader tells it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "engine/admin/groups.h"
#include "tools/bench/scratch_mark.h"

namespace sluice::tools {

/// So many requests about groups are under way at once.
inline constexpr std::size_t kGroupsAtOnceMax = 128;

struct GroupUse {
  /// Returns the service or the user that the group belongs to, such as "the log of a writer".
  /// Empty: it is an ordinary log or a scratch group. Precondition: `info` has a value.
  [[nodiscard]] std::string claim() const;
  /// Returns the run whose scratch group it is. `creator` is the run that has created it, if that
  /// is known. Precondition: `info` has a value.
  [[nodiscard]] std::optional<ScratchRun> scratch_run(std::optional<ScratchRun> creator = {}) const;

  GroupId group;
  client::Outcome<admin::GroupInfo> info;
  /// The next sequence of kAdminProducer. A listener uses it before it owns the group.
  std::optional<Sequence> admin_mark{};
};

/// The results are in the order of `groups`.
admin::Task<std::vector<GroupUse>> find_uses(admin::Cluster& cluster, std::vector<GroupId> groups);

}  // namespace sluice::tools
