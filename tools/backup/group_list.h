// The value of an option that lists groups.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "wire/ids.h"

namespace sluice::tools::backup {

/// Throws UsageError.
[[nodiscard]] inline std::set<GroupId> groups_of(std::string_view option,
                                                 const std::vector<std::string>& texts) {
  std::set<GroupId> groups;
  for (const std::string& text : texts) {
    const auto number = parse_number(text);
    if (!number || *number > 0xFFFF'FFFF)
      throw UsageError(fmt::format("{}: \"{}\" is not the number of a group", option, text));
    groups.emplace(static_cast<std::uint32_t>(*number));
  }
  return groups;
}

}  // namespace sluice::tools::backup
