#include "tools/tune/users_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "tools/bench/calls.h"
#include "tools/bench/scratch_mark.h"
#include "tools/client/members.h"
#include "tools/client/participation.h"

namespace sluice::tools {

std::string users_data_in(const ClusterOptions& cluster) {
  const AllNodes all = ask_all_nodes(cluster);
  // A node that is silent may be the only one that knows of a new group.
  const auto silent = std::ranges::find(all.nodes, false, &client::NodeStatus::reachable);
  if (silent != all.nodes.end())
    return fmt::format("{} does not answer, and may have users' data", silent->address);
  std::vector<GroupId> groups, used;
  for (const client::GroupState& group : client::merge_groups(all.nodes))
    if (!ScratchRun::of_rule(group.retention)) groups.push_back(group.group);
  BenchCalls calls(cluster);
  const std::vector<client::LogEndOutcome> ends = calls.ends(groups);
  const std::vector<BenchCalls::Claim> claims = calls.claims(groups);
  const bool has_claims = BenchCalls::has_claims(all.nodes);
  for (std::size_t i = 0; i < ends.size(); ++i) {
    const Errc code = ends[i].code == Errc::kOk && has_claims ? claims[i].code : ends[i].code;
    if (code != Errc::kOk)
      return fmt::format("group {} may have users' data ({})", groups[i].value(), calls.why(code));
    // The producer is the mark of a listener, which can get data at any moment. So can a claimed
    // log.
    if (ends[i].data_index != Index{} || ends[i].producer || claims[i].use != nullptr)
      used.push_back(groups[i]);
  }
  if (used.empty()) return {};
  return fmt::format("{} {} users' data", groups_text(used), used.size() == 1 ? "has" : "have");
}

}  // namespace sluice::tools
