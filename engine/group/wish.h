// Gives a group that this node leads what its operator asks for: a new wish, or a demand.
#pragma once

#include <string>

#include "engine/group/groups.h"
#include "engine/placement/wishes.h"

namespace sluice::group {

struct WishOutcome {
  /// kOk: the group's next configuration has the wish. kOverloaded: another change is under way.
  Errc code = Errc::kOk;
  std::string message{};
  bool has_entry = false;  // false with kOk: the group has always been everywhere, and stays so
};

[[nodiscard]] WishOutcome propose_wish(Groups& groups, Group& group,
                                       const placement::WishRequest& request,
                                       const catalogue::Catalogue& members,
                                       const placement::NodeTest& answers);

/// The group demands the fsync policy `always`, or no longer.
[[nodiscard]] WishOutcome propose_demand(Groups& groups, Group& group, bool always);

}  // namespace sluice::group
