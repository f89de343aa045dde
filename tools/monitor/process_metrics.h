// The metrics that every command with --metrics has.
#pragma once

#include <string>
#include <string_view>

namespace sluice::tools {

/// A metric with one value. It is a counter if its name ends in "_total", else a gauge.
[[nodiscard]] std::string single_metric(std::string_view name, std::string_view help, double value,
                                        std::string_view labels = "");

/// The version, and what the process uses, under Prometheus' usual names.
[[nodiscard]] std::string process_metrics();

}  // namespace sluice::tools
