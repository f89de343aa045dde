// The client: makes the entries in the buffer from which it sends them to the leader.
#pragma once

#include <nlohmann/json.hpp>
#include <vector>

#include "bench/floor/load.h"
#include "bench/floor/options.h"

namespace sluice::floor {

/// Warms up, measures, waits until all entries are committed, and reports.
nlohmann::ordered_json run_client(const Options& options, int socket,
                                  std::vector<Load::Process> processes);

}  // namespace sluice::floor
