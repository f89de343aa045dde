// The shard keeps times in nanoseconds. Options and frames have milliseconds.
#pragma once

#include <cstdint>

namespace sluice::shard {

inline constexpr std::uint64_t kNsPerMs = 1'000'000;

}  // namespace sluice::shard
