// Rights on etcd's keys.
#pragma once

#include <algorithm>

#include "wire/access_state.h"

namespace sluice::access {

inline constexpr NameKind kKeyKind{4};

[[nodiscard]] inline bool has_key_grants(const User& user) {
  return std::ranges::count(user.name_grants, kKeyKind, &NameGrant::kind) > 0;
}

}  // namespace sluice::access
