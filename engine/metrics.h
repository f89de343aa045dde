// The metrics of a node in the text format of Prometheus. docs/reference/metrics.md lists them.
#pragma once

#include <string>

#include "wire/figures.h"

#pragma GCC visibility push(default)

namespace sluice {

/// Returns the metrics of Engine::figures(), for a program that embeds a node and has a page
/// /metrics of its own. All names begin with "sluice_".
///
/// Thread    Any.
[[nodiscard]] std::string prometheus_text(const Figures& figures);

}  // namespace sluice

#pragma GCC visibility pop
