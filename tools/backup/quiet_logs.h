// The ends of the logs that rest, from the lists of the nodes. A question for the end of a log
// would make it elect a leader, and append a no-op.
//
// A log is *quiet* if a majority of its voters rests with the same committed end. Each entry that
// was acknowledged before they were asked is on one of them, so it lies at or below that end.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "tools/backup/survey.h"

namespace sluice::tools::backup {

struct QuietEnd {
  GroupId group;
  Index last;
  Term term;
};

/// Returns the end of the group if it is quiet. `nodes` are the answers, also of other members.
[[nodiscard]] std::optional<QuietEnd> quiet_end(GroupId group, std::span<const NodeId> voters,
                                                std::span<const client::NodeStatus> nodes);

class QuietLogs {
 public:
  QuietLogs() = default;
  /// Asks about the groups of `survey`, in parts.
  QuietLogs(Endpoint& at, const Survey& survey);

  /// Returns nullptr unless the log was quiet.
  [[nodiscard]] const QuietEnd* find(GroupId group) const;

 private:
  std::vector<QuietEnd> ends_;  // by group
};

}  // namespace sluice::tools::backup
