// Which member should own which log. This is no stored rule: members with different plans still
// never own a log together. No IO and no clock.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <vector>

#include "engine/session/ledger.h"
#include "wire/ids.h"

namespace sluice::session {

/// Returns the owner that each wanted log should have: loads are even, and few logs move.
[[nodiscard]] std::map<GroupId, MemberId> plan_owners(const Team& team);

/// What the members of a team need to know of it. A session computes it once for all of them.
struct Plan {
  struct Share {
    std::vector<GroupId> owned;    // all three ascend
    std::vector<GroupId> leaving;  // those of `owned` that another member should get
    std::vector<GroupId> free;     // they have no owner, and the member should claim them
  };

  Plan() = default;
  explicit Plan(const Team& team);

  std::map<MemberId, Share> shares;  // of each member
  std::uint32_t shortest_lease_ms = std::numeric_limits<std::uint32_t>::max();
  bool has_sharers = false;  // members that are not alone
};

}  // namespace sluice::session
