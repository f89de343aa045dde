// Made-up events in JSON, for entries that compress like those of a real log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace sluice::tools {

/// Returns `size_bytes` of events, one on each line. The same seed gives the same bytes.
[[nodiscard]] std::vector<std::byte> json_events(std::uint64_t seed, std::size_t size_bytes);

}  // namespace sluice::tools
