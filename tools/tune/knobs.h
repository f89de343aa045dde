// The settings that `sluice tune` varies, and their values.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tools/tune/result.h"
#include "wire/settings.h"

namespace sluice::tools {

struct TuneKnob {
  std::string_view label;  // in tables and plots
  std::uint64_t TunePoint::* value;
  std::optional<ClusterSetting> setting;  // nothing: a setting of the clients
  std::span<const std::uint64_t> values;  // by rising rank
  /// The value limits a number of bytes, so it cannot act on a load that has fewer in flight.
  bool is_limit;
  std::string_view meaning;  // a comment in the file

  /// Orders the values. An automatic size is the largest one, and an automatic wait comes after 0.
  [[nodiscard]] std::uint64_t rank(std::uint64_t of) const;
  [[nodiscard]] std::uint64_t rank_in(const TunePoint& point) const { return rank(point.*value); }
  /// Returns the value as an option takes it.
  [[nodiscard]] std::string text_in(const TunePoint& point) const;
};

inline constexpr std::array<std::uint64_t, 4> kTuneDepths = {1, 2, 4, 8};
inline constexpr std::array<std::uint64_t, 4> kTuneWaitsUs = {0, kCommitWaitAutomatic, 500, 2000};
inline constexpr std::array<std::uint64_t, 3> kTuneCommitBytes = {64u << 10, 256u << 10, 0};
inline constexpr std::array<std::uint64_t, 3> kTuneBatchBytes = {64u << 10, 256u << 10, 1u << 20};
/// A node refuses a window below its --batch-bytes-max, which can be 16 MiB. The default of 8 MiB
/// is never written into a file.
inline constexpr std::array<std::uint64_t, 2> kTuneWindowBytes = {8u << 20, 32u << 20};

/// In the order of the search.
inline constexpr std::array<TuneKnob, 5> kTuneKnobs = {{
    {"depth", &TunePoint::writes_inflight_max, ClusterSetting::kWritesInflightMax, kTuneDepths,
     false, "Group commits on their way to the disk at once, per thread."},
    {"wait", &TunePoint::commit_wait_us, ClusterSetting::kCommitWaitUs, kTuneWaitsUs, false,
     "Longest wait of a group commit for more batches."},
    {"commit", &TunePoint::commit_bytes, ClusterSetting::kCommitBytes, kTuneCommitBytes, true,
     "Target size of a group commit."},
    {"batch", &TunePoint::client_batch_bytes, std::nullopt, kTuneBatchBytes, true,
     "Largest batch of a client. Each client sets its own: --batch-bytes-max of append and pipe."},
    {"window", &TunePoint::inflight_bytes_max, ClusterSetting::kInflightBytesMax, kTuneWindowBytes,
     true, "Bytes sent to a follower without its answer, per group."},
}};

/// Returns the settings of the nodes in which `point` differs from `usual`, with the fsync policy.
[[nodiscard]] ClusterSettings changed_settings(const TunePoint& point, const TunePoint& usual);

}  // namespace sluice::tools
