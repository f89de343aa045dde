#include "tools/client/formats.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <bit>

namespace sluice::tools {

std::vector<std::string> feature_names(Features features) {
  std::vector<std::string> names;
  for (; features != 0; features &= features - 1) {
    const auto bit = static_cast<std::size_t>(std::countr_zero(features));
    names.push_back(bit < kFeatureNames.size() ? std::string(kFeatureNames[bit])
                                               : fmt::format("feature_{}", bit));
  }
  return names;
}

std::string features_text(Features features) {
  return features == 0 ? "none" : fmt::format("{}", fmt::join(feature_names(features), ", "));
}

std::string floor_problem(const AllNodes& all) {
  std::string problem;
  for (const client::NodeStatus& node : all.nodes) {
    if (!node.reachable || !node.takes_part) continue;
    if (has_all(node.active_features, kFloor)) return "";
    problem =
        "the cluster is not on the features of 0.5.0: upgrade to 0.5.0 and run 'sluice upgrade'";
  }
  return problem;
}

Formats formats_of(const AllNodes& all) {
  std::vector<const client::NodeStatus*> members;
  for (const client::NodeStatus& node : all.nodes) {
    const auto member = std::ranges::find(all.members, node.node, &client::Member::node);
    const bool belongs =
        member != all.members.end() && member->state != client::Member::State::kRemoved;
    if (belongs || all.members.empty()) members.push_back(&node);
  }
  Formats formats{.active = ~Features{0}, .obstacle = {}, .begun = {}};
  for (const client::NodeStatus* node : members) {
    formats.offered |= node->features;
    if (node->reachable) formats.active &= node->active_features;
  }
  formats.active &= formats.offered;
  for (const client::NodeStatus* node : members) {
    if (!node->reachable) {
      formats.obstacle =
          fmt::format("the node at {} cannot be reached: start it, or remove it", node->address);
    } else if (node->features == 0 || node->features != formats.offered) {
      formats.obstacle =
          fmt::format("node {} runs an older program: replace it first", node->node.value());
    }
  }
  std::vector<std::uint32_t> raised;
  for (const client::NodeStatus* node : members) {
    if ((node->raised_features & formats.missing()) != 0) raised.push_back(node->node.value());
  }
  if (!raised.empty()) {
    formats.begun = fmt::format(
        "an upgrade has begun: node {} cannot go back. It ends when all nodes run the new program "
        "and have disk space",
        fmt::join(raised, ", "));
  }
  return formats;
}

}  // namespace sluice::tools
