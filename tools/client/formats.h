// The features of version 3, in words.
#pragma once

#include <string>
#include <vector>

#include "tools/client/members.h"
#include "wire/feature_set.h"

namespace sluice::tools {

/// A feature of a newer program gets the number of its bit.
[[nodiscard]] std::vector<std::string> feature_names(Features features);
/// "deleted_groups, access", or "none".
[[nodiscard]] std::string features_text(Features features);

struct Formats {
  Features offered = 0;  // by the program of any member
  Features active = 0;   // on all members that answer
  std::string obstacle;  // why `offered` cannot become active now; empty if it can
  std::string begun;     // a line about an upgrade that is under way; empty: none is

  [[nodiscard]] Features missing() const { return offered & ~active; }
};
[[nodiscard]] Formats formats_of(const AllNodes& all);

/// Returns what to do if the nodes that take part lack the features of kFloor, or "".
[[nodiscard]] std::string floor_problem(const AllNodes& all);

}  // namespace sluice::tools
