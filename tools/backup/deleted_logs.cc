#include "tools/backup/deleted_logs.h"

#include <algorithm>

#include "tools/bench/scratch_mark.h"
#include "wire/placement.h"

namespace sluice::tools::backup {

bool is_scratch(const Survey& survey, GroupId group, const client::LogEndOutcome& end) {
  return end.config && ScratchRun::of(end.config->owner, end.config->retention) &&
         end.config->options == GroupOptions{} && !survey.names.contains(group);
}

std::map<GroupId, Index> last_entries_of(Endpoint& at, const Survey& survey,
                                         const std::set<GroupId>& groups) {
  std::map<GroupId, Index> found;
  const auto take = [&](const client::NodeStatus& node) {
    for (const client::GroupState& row : node.groups) {
      if (row.deleted && row.durable_index.value() < kRowEndUnknown && groups.contains(row.group))
        found.try_emplace(row.group, row.durable_index);
    }
  };
  take(survey.node);
  if (found.size() < groups.size()) std::ranges::for_each(statuses_of(at, survey.members), take);
  return found;
}

bool began_as_scratch(const Survey& survey, GroupId group) {
  return std::ranges::any_of(survey.creations, [group](const catalogue::Creation& creation) {
    return group >= creation.first && group.value() - creation.first.value() < creation.count &&
           ScratchRun::of_token(creation.token);
  });
}

}  // namespace sluice::tools::backup
