// The retention of groups without a rule of their own. Each node has it as an option, and an entry
// goes only if the options of its leader and of a majority of the cluster's voters delete it. So
// one node with a wrong option deletes nothing. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <span>

#include "wire/ids.h"
#include "wire/retention.h"

namespace sluice::group {

inline constexpr Retention kNoLimits{Retention::kAll, Retention::kAll};

[[nodiscard]] inline Retention laxer_of(Retention one, const Retention& other) {
  for (const auto field : {&Retention::bytes, &Retention::age_ns}) {
    if (one.*field == Retention::kAll) continue;
    one.*field =
        other.*field == Retention::kAll ? Retention::kAll : std::max(one.*field, other.*field);
  }
  return one;
}

/// `option_of` returns the Retention of a voter.
[[nodiscard]] Retention retention_of_majority(std::span<const NodeId> voters,
                                              const auto& option_of) {
  Retention agreed = kNoLimits;
  for (const auto field : {&Retention::bytes, &Retention::age_ns}) {
    for (const NodeId voter : voters) {
      const std::uint64_t limit = option_of(voter).*field;
      if (limit == Retention::kAll || (agreed.*field != Retention::kAll && limit >= agreed.*field))
        continue;
      const auto deletes_too = [&](NodeId other) {
        const std::uint64_t its = option_of(other).*field;
        return its != Retention::kAll && its <= limit;
      };
      if (2 * std::ranges::count_if(voters, deletes_too) > std::ssize(voters))
        agreed.*field = limit;
    }
  }
  return agreed;
}

}  // namespace sluice::group
