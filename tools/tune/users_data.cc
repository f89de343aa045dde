#include "tools/tune/users_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "engine/admin/survey.h"
#include "engine/client/statuses.h"
#include "tools/bench/group_use.h"
#include "tools/bench/settings.h"
#include "tools/client/link.h"
#include "tools/client/participation.h"

namespace sluice::tools {

std::string users_data_in(const ClusterOptions& options) {
  const Link link(without_load(options));
  admin::Cluster& cluster = link.cluster();
  const admin::Survey all = cluster.run(admin::survey(cluster));
  // A node that is silent may be the only one that knows of a new group.
  const auto silent = std::ranges::find(all.nodes, false, &client::NodeStatus::reachable);
  if (silent != all.nodes.end())
    return fmt::format("{} does not answer, and may have users' data", silent->address);
  std::vector<GroupId> groups, used;
  for (const client::GroupState& group : client::merge_groups(all.nodes)) {
    // A question would wake the log, and named ones can be very many.
    if (!group.name.empty()) {
      used.push_back(group.group);
    } else if (!ScratchRun::of(group.owner, group.retention)) {
      groups.push_back(group.group);
    }
  }
  for (const GroupUse& use : cluster.run(find_uses(cluster, groups))) {
    if (!use.info)
      return fmt::format("group {} may have users' data ({})", use.group.value(),
                         use.info.error().message);
    if (use.scratch_run()) continue;
    // A listener can get data at any moment. So can a claimed log.
    if (use.info->data_index != Index{} || use.admin_mark || !use.claim().empty())
      used.push_back(use.group);
  }
  if (used.empty()) return {};
  std::ranges::sort(used);
  return fmt::format("{} {} users' data", groups_text(used), used.size() == 1 ? "has" : "have");
}

}  // namespace sluice::tools
