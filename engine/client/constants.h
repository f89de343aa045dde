// Limits and waits that several parts of the client share.
#pragma once

#include <cstdint>

namespace sluice::client {

/// A smaller batch has no room for an entry. A node that names such a limit is not a Sluice node.
inline constexpr std::uint32_t kBatchBytesLeast = 128;
/// No cluster allows a larger batch, whatever a node says.
inline constexpr std::uint32_t kBatchBytesMost = 16u << 20;

inline constexpr std::uint64_t kMillisecond = 1'000'000;
/// The wait before a request is tried again.
inline constexpr std::uint64_t kPauseNs = 20 * kMillisecond;
/// A connection is not suspected for less silence than this, however short the time-out was.
inline constexpr std::uint64_t kSilenceMinNs = 1000 * kMillisecond;

}  // namespace sluice::client
