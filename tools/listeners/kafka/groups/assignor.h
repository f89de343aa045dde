// The assignor of groups under KIP-848. Like Kafka's "uniform", it evens out the numbers of
// partitions, and moves few of them.
#pragma once

#include <string_view>
#include <vector>

#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

inline constexpr std::string_view kAssignorName = "uniform";

struct AssignorMember {
  std::vector<const Topic*> topics{};  // that it may get, each once
  std::vector<GroupId> owned{};        // the logs of its partitions
};

/// Returns the sorted logs for each member. Each partition of their topics goes to one subscriber.
/// No member keeps a partition if another subscriber of its topic has at least two fewer.
///
/// If the members own a result, they get it again. So a new coordinator needs no stored target.
[[nodiscard]] std::vector<std::vector<GroupId>> assign_uniformly(
    const std::vector<AssignorMember>& members);

}  // namespace sluice::kafka
