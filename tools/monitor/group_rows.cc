#include "tools/monitor/group_rows.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>

#include "engine/client/statuses.h"
#include "tools/cli/json.h"
#include "tools/client/owners.h"

namespace sluice::tools {

std::string group_rows_json(const std::vector<client::NodeStatus>& statuses,
                            const GroupNames& names) {
  struct Replicas {
    std::vector<std::uint32_t> nodes;
    Index last_index_min{~std::uint64_t{0}};
  };
  std::map<GroupId, Replicas> replicas;
  for (const client::NodeStatus& status : statuses) {
    for (const client::GroupState& group : status.groups) {
      if (group.deleted || group.elsewhere) continue;
      Replicas& own = replicas[group.group];
      own.nodes.push_back(status.node.value());
      own.last_index_min = std::min(own.last_index_min, group.last_index);
    }
  }
  std::string json = "[";
  for (const client::GroupState& group : client::merge_groups(statuses)) {
    Replicas& own = replicas[group.group];
    std::ranges::sort(own.nodes);
    const auto name = names.find(group.group);
    const Json name_json = name == names.end() ? group.name : name->second;
    const std::string numbers =
        own.nodes.empty()
            ? "null,null,null,null"
            : fmt::format("{},{},{},{}", group.first_index.value(), group.commit_index.value(),
                          group.stored_bytes(),
                          group.commit_index - std::min(group.commit_index, own.last_index_min));
    fmt::format_to(std::back_inserter(json), "{}[{},{},{},[{}],{},{}]", json.size() == 1 ? "" : ",",
                   group.group.value(),
                   name_json.dump(-1, ' ', false, Json::error_handler_t::replace),
                   is_dormant(group) ? "null" : std::to_string(group.leader.value()),
                   fmt::join(own.nodes, ","), numbers, Json(owner_text(group.owner)).dump());
  }
  return json + "]";
}

}  // namespace sluice::tools
