// The conclusions of `sluice tune` in words: the target, the batch size, the fsync policy and
// compression.
#pragma once

#include <string>

#include "tools/cli/json_fwd.h"
#include "tools/tune/report.h"

namespace sluice::tools {

/// "256 outstanding" or "an open loop at 5,000 entries/s".
[[nodiscard]] std::string load_text(const TunePoint& point);

/// Says which limit of the goal is missed, or that only some runs met it. Empty if all runs did.
[[nodiscard]] std::string target_verdict(const TuneReport& report);

/// The batch sizes of the clients side by side, and the smallest one among equals. Empty if the
/// default is chosen, and no other one was measured.
[[nodiscard]] std::string batch_verdict(const TuneReport& report);

/// The fsync policies side by side, and which one to take with and without a risk of loss.
[[nodiscard]] std::string policy_verdict(const TuneReport& report);

/// [{"fsync":..,"can_lose":..,"met":..,"entries_per_s_change":..,"p99_change":..},...]. A change is
/// null if it could be noise.
[[nodiscard]] Json policies_json(const TuneReport& report);

/// The codecs side by side, and whether one of them pays.
[[nodiscard]] std::string compression_verdict(const TuneReport& report);
/// [{"compression":..,"entries_per_s":..,"p99_ms":..,"entries_per_s_change":..,"p99_change":..},...]
[[nodiscard]] Json codecs_json(const TuneReport& report);

/// Returns true if the chosen settings are not those that the search began with.
[[nodiscard]] bool changes_settings(const TuneReport& report);
/// One line that says why no setting changes; empty if one does.
[[nodiscard]] std::string defaults_verdict(const TuneReport& report);

}  // namespace sluice::tools
