#include "tools/backup/deleted_logs.h"

#include <algorithm>

#include "tools/bench/scratch_mark.h"
#include "wire/placement.h"
#include "wire/scratch_rule.h"

namespace sluice::tools::backup {

bool is_scratch(const Survey& survey, GroupId group, const client::LogEndOutcome& end) {
  // A restored cluster builds its own directory of names.
  if (end.config && end.config->owner.kind == GroupOwner::Kind::kDirectory) return true;
  if (group == survey.directory_group && group != GroupId(0)) return true;
  return end.config && !survey.names.contains(group) &&
         has_scratch_marks(end.config->owner, end.config->retention, end.config->options);
}

bool may_be_scratch(const Survey& survey, GroupId group) {
  // The node may not have heard of the marks of a new group.
  const client::GroupState* const row = survey.row_of(group);
  return row == nullptr || row->term == Term{} || began_as_scratch(survey, group) ||
         (group == survey.directory_group && group != GroupId(0)) ||
         row->owner.kind == GroupOwner::Kind::kDirectory ||
         has_scratch_marks(row->owner, row->retention, {});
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
  if (found.size() == groups.size()) return found;
  const auto named = client::GroupSelection::named({groups.begin(), groups.end()});
  std::ranges::for_each(statuses_of(at, survey.members, named), take);
  return found;
}

bool began_as_scratch(const Survey& survey, GroupId group) {
  return std::ranges::any_of(survey.creations, [group](const catalogue::Creation& creation) {
    return group >= creation.first && group.value() - creation.first.value() < creation.count &&
           ScratchRun::of_token(creation.token);
  });
}

}  // namespace sluice::tools::backup
