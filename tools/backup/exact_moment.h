// Times that a user gives back to --to-time.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>

#include "tools/cli/moment.h"

namespace sluice::tools::backup {

/// "2026-12-19T08:30:15.123456789Z". A rounded time would cut off entries, or lie in a gap.
[[nodiscard]] inline std::string exact_moment_text(std::uint64_t ns) {
  std::string text = moment_text(ns);
  return text.insert(text.size() - 1, fmt::format(".{:09}", ns % 1'000'000'000));
}

}  // namespace sluice::tools::backup
