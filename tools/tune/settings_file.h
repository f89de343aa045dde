// The chosen settings in the two forms that apply them: a file for --config, and a command.
#pragma once

#include <string>

#include "tools/client/cluster_options.h"
#include "tools/tune/report.h"
#include "wire/settings.h"

namespace sluice::tools {

/// Returns the settings of the nodes that the search has changed.
[[nodiscard]] ClusterSettings chosen_settings(const TuneReport& report);

/// Returns a file for `--config`, with what was found as comments. It has only the settings that
/// the search has changed, so all others keep following the kind of node and its version.
[[nodiscard]] std::string tune_toml(const TuneReport& report);

/// Returns the line for a shell that gives `settings` to the cluster.
[[nodiscard]] std::string config_set_line(const ClusterSettings& settings,
                                          const ClusterOptions& cluster);

}  // namespace sluice::tools
