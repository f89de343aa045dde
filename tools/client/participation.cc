#include "tools/client/participation.h"

#include <fmt/format.h>

#include <string>

#include "engine/notice.h"

namespace sluice::tools {

std::string outsider_text(const Outsider& outsider) {
  return fmt::format(
      "{} takes no part in {}: it does not follow their leaders. If the other nodes refuse it, the "
      "logs of both sides say why (peer_refused)",
      name_of(*outsider.node), groups_text(outsider.groups));
}

std::string name_of(const client::NodeStatus& node) {
  return node.node == kNoNode ? "the node at " + node.address
                              : fmt::format("node {} ({})", node.node.value(), node.address);
}

std::string groups_text(const std::vector<GroupId>& groups) {
  return fmt::format("{} {}", groups.size() == 1 ? "group" : "groups", ranges_of(groups));
}

}  // namespace sluice::tools
