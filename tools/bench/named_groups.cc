#include "tools/bench/named_groups.h"

#include <fmt/format.h>

#include "engine/admin/groups.h"
#include "engine/catalogue/catalogue.h"
#include "tools/bench/settings.h"
#include "tools/cli/errors.h"
#include "tools/cli/number_list.h"
#include "tools/client/group_lookup.h"
#include "tools/client/link.h"
#include "tools/client/owners.h"

namespace sluice::tools {

std::vector<GroupId> named_groups(const ClusterOptions& cluster, const std::string& list) {
  Link link(without_load(cluster));
  GroupLookup lookup(link.options());
  lookup.use(link);
  const auto groups =
      parse_number_list<GroupId>(lookup.with_numbers(list), 0, kGroupNumbersMax - 1, kGroupsMax);
  if (groups.empty())
    throw UsageError(fmt::format("--into: name up to {} groups, such as 7 or 0-3", kGroupsMax));
  for (const auto& info : link.run(admin::describe_groups(link.cluster(), groups))) {
    if (!info) throw Failure("--into: " + info.error().message);
    const std::string group = lookup.text_of(info->group);
    if (!info->knows_owner) {
      throw Failure(fmt::format(
          "--into: the leader of {} runs 0.5.0, and cannot tell its owner: finish the upgrade, or "
          "leave out --into",
          group));
    }
    // The leader would take the load for a partition or a state machine.
    if (info->config.owner != GroupOwner{}) {
      throw Failure(fmt::format("--into: {} has an owner ({}): leave it out", group,
                                owner_text(info->config.owner)));
    }
  }
  return groups;
}

}  // namespace sluice::tools
