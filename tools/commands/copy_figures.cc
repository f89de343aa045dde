#include "tools/commands/copy_figures.h"

#include <fmt/format.h>

#include <limits>

#include "tools/cli/usage.h"
#include "tools/monitor/process_metrics.h"

namespace sluice::tools {

void CopyFigures::set_lag(const Lag& lag) {
  groups_failed_ = lag.groups_failed;
  if (lag.entries) lag_entries_ = *lag.entries;
  if (lag.complete_ns) complete_ns_ = *lag.complete_ns;
  knows_entries_ = lag.entries.has_value();
  knows_seconds_ = lag.complete_ns.has_value();
}

double CopyFigures::lag_entries() const {
  return knows_entries_ ? static_cast<double>(lag_entries_)
                        : std::numeric_limits<double>::infinity();
}

/// It also grows while the source does not answer.
double CopyFigures::lag_seconds() const {
  if (!knows_seconds_) return std::numeric_limits<double>::infinity();
  const std::uint64_t complete_ns = complete_ns_;
  return static_cast<double>(monotonic_ns() - complete_ns) / 1e9;
}

std::string CopyFigures::line() const {
  return fmt::format("copied {}, lag {:.0f} entries, {:.1f} s", copied_.load(), lag_entries(),
                     lag_seconds());
}

std::string CopyFigures::metrics() const {
  return single_metric("sluice_copy_entries_total", "Entries that were copied.",
                       static_cast<double>(copied_)) +
         single_metric("sluice_copy_lag_entries", "Entries of the source that the copy lacks.",
                       lag_entries()) +
         single_metric("sluice_copy_groups_failed", "Groups whose copy stands still.",
                       static_cast<double>(groups_failed_)) +
         single_metric("sluice_copy_protections_failed",
                       "How many of the protections that --without names the target lacks.",
                       static_cast<double>(protections_failed_)) +
         single_metric("sluice_copy_lag_seconds", "The copy has all entries that are older.",
                       lag_seconds()) +
         process_metrics();
}

}  // namespace sluice::tools
