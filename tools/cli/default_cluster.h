// SLUICE_CLUSTER: the addresses for a command that cannot run without --cluster.
//
// The variable never chooses what a command does. So bench, tune and recover ignore it, because
// --cluster is optional for them, and it never names the target of a copy.
#pragma once

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

namespace sluice::tools {

inline constexpr const char* kClusterVariable = "SLUICE_CLUSTER";

/// Returns the addresses in the variable, which commas or spaces separate. Empty: it is not set.
[[nodiscard]] inline std::vector<std::string> default_cluster() {
  const char* const value = std::getenv(kClusterVariable);
  std::string text = value == nullptr ? "" : value;
  std::ranges::replace(text, ',', ' ');
  std::istringstream words(text);
  return {std::istream_iterator<std::string>(words), std::istream_iterator<std::string>()};
}

}  // namespace sluice::tools
