// What backup and copy know of a cluster as a whole.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "tools/backup/endpoint.h"
#include "wire/access_mark.h"
#include "wire/group_names.h"

namespace sluice::tools::backup {

struct Survey {
  std::string name;
  std::uint32_t numbers = 0;                         // of groups that were ever created
  std::vector<GroupId> groups{};                     // those that exist
  client::NodeStatus node{};                         // the one that told it
  std::vector<NodeId> voters{};                      // this node first
  std::uint64_t founding = 0;                        // unique; 0: the nodes do not know it
  GroupId offsets_group{};                           // the default one; 0: none
  std::map<GroupId, std::vector<NodeId>> holders{};  // of groups that are or were placed
  ClusterSettings settings{};                        // without those of a trial
  GroupNames names{};
  std::optional<AccessMark> access{};  // nothing: this program cannot read the catalogue
  std::vector<NodeId> members{};       // with the learners
  std::vector<catalogue::Creation> creations{};
  catalogue::AgePauses age_pauses{};
  std::uint64_t revision = 0;  // of the catalogue
  GroupId directory_group{};   // of the names; 0: none

  /// Returns what `node` knows of the group; nullptr: nothing.
  [[nodiscard]] const client::GroupState* row_of(GroupId group) const;
  [[nodiscard]] const std::vector<NodeId>& voters_of(GroupId group) const;
};

/// With more groups, a backup spares those that rest. Fewer take only one round of questions.
inline constexpr std::size_t kFewGroupsMax = kQuestionsMax;

/// It lists every group that was created before the call.
[[nodiscard]] Survey survey(Endpoint& at);
/// The same without groups and names. Like survey(), it throws if the whole cluster is gone.
Survey bare_survey(Endpoint& at);

/// Asks these nodes at once. Returns the answers of those that are not silent.
[[nodiscard]] std::vector<client::NodeStatus> statuses_of(Endpoint& at,
                                                          const std::vector<NodeId>& nodes,
                                                          const client::GroupSelection& groups);

/// Returns for each group if it demands the fsync policy `always` itself. It asks the leaders. A
/// group is left out if no node with a copy answers.
[[nodiscard]] std::map<GroupId, bool> fsync_demands(Endpoint& at, const Survey& survey);

/// Throws if the user may see only some groups: the survey would lack the others.
void require_all_groups(Endpoint& at, const Survey& survey);

}  // namespace sluice::tools::backup
