// The assignors of groups under KIP-848. As in Kafka, "uniform" evens out the numbers of partitions
// and moves few of them, and "range" keeps the equal numbers of different topics together.
//
// If the members own a result, they get it again. So a new coordinator needs no stored target.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

inline constexpr std::string_view kUniformAssignor = "uniform", kRangeAssignor = "range";

/// Returns the assignor that most members ask for. `members` maps ids to StoredMember.
[[nodiscard]] std::string_view assignor_of(const auto& members) {
  std::size_t range = 0, uniform = 0;
  for (const auto& [id, member] : members) {
    range += member.assignor == kRangeAssignor ? 1u : 0u;
    uniform += member.assignor == kUniformAssignor ? 1u : 0u;
  }
  return range > uniform ? kRangeAssignor : kUniformAssignor;
}

struct AssignorMember {
  std::vector<const Topic*> topics{};  // that it may get, each once
  std::vector<GroupId> owned{};        // the logs of its partitions
  std::optional<std::string_view> instance_id{};
};

/// Returns the sorted logs for each member. Each partition of their topics goes to one subscriber.
/// No member keeps a partition if another subscriber of its topic has at least two fewer.
[[nodiscard]] std::vector<std::vector<GroupId>> assign_uniformly(
    const std::vector<AssignorMember>& members);

/// Likewise, but each subscriber of a topic gets one range of its partitions. Static members come
/// first, by their instance ids, so a restart moves nothing. The others keep their order.
[[nodiscard]] std::vector<std::vector<GroupId>> assign_ranges(
    const std::vector<AssignorMember>& members);

}  // namespace sluice::kafka
