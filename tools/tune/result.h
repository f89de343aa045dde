// The result of one measurement with its settings, and the comparison of two results.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/cli/json_fwd.h"
#include "wire/settings.h"

namespace sluice::tools {

/// The fsync policies that are compared, the safest first.
inline constexpr std::array<const char*, 3> kTunePolicies = {"always", "interval=10ms", "never"};
/// The values of --compression that are compared, with entries of JSON.
inline constexpr std::array<const char*, 3> kTuneCodecs = {"none", "lz4", "zstd"};
/// So many runs confirm a result: they have a median and a spread.
inline constexpr std::uint32_t kTuneRuns = 3;
/// A batch must be so much larger than its only entry.
inline constexpr std::uint64_t kTuneEntryOverheadBytes = 128;

struct TunePoint {
  std::uint64_t batch_bytes_max = 1u << 20;  // a limit, which only the size of an entry raises
  std::uint64_t client_batch_bytes = batch_bytes_max;
  std::uint64_t commit_bytes = 0;
  std::uint64_t commit_wait_us = kCommitWaitAutomatic;
  std::uint64_t writes_inflight_max = 4;
  std::uint64_t inflight_bytes_max = 8u << 20;
  std::uint32_t outstanding = 256;
  std::string fsync = "always";
  double rate = 0;  // entries/s of an open loop, with `outstanding` as its limit; 0: closed loop
  std::string compression = "none";
  std::string usual_fsync = "always";  // the policy of the nodes without tune
  bool operator==(const TunePoint&) const = default;
};

/// What a search begins with. Its settings are called the defaults, also if they are those of a
/// running cluster.
struct TuneStart {
  std::uint64_t entry_bytes = 256;
  TunePoint usual{};
  std::uint64_t entry_bytes_max = 0;  // if the entries differ

  /// A batch must have this size.
  [[nodiscard]] std::uint64_t batch_bytes_min() const {
    return std::max(entry_bytes, entry_bytes_max) + kTuneEntryOverheadBytes;
  }
};

struct TuneResult {
  TunePoint point;
  double entries_per_s = 0;
  double p50_ms = 0;
  double p99_ms = 0;
  // medians() sets the rest. A spread is the range of the runs as a share of their median.
  std::uint32_t runs = 1;
  double spread = 0;  // of entries_per_s
  double p99_spread = 0;
  double entries_per_s_lowest = entries_per_s;
  double p99_ms_highest = p99_ms;
};

/// Limits that are 0 are none. Without a rate, the most throughput within the latency; with one,
/// the lowest latency that has this rate.
struct TuneGoal {
  double p99_ms_max = 0;
  double entries_per_s_min = 0;
};

/// An open loop is offered exactly the rate, so it may fall short by the noise of a quiet machine.
[[nodiscard]] bool reaches_rate(const TuneResult& result, const TuneGoal& goal);
/// The medians of the result keep the limits of the goal.
[[nodiscard]] bool meets(const TuneResult& result, const TuneGoal& goal);
[[nodiscard]] bool meets_in_every_run(const TuneResult& result, const TuneGoal& goal);

[[nodiscard]] inline bool is_confirmed(const TuneResult& result) {
  return result.runs >= kTuneRuns;
}

/// It was measured with the usual fsync policy, so it may be chosen.
[[nodiscard]] bool is_eligible(const TuneResult& result);

/// Whether `a` serves the goal better than `b`, by more than the share `margin` of it. Among those
/// that meet the goal throughput counts, and p99 where throughput is equal within the margin; with
/// a rate as the goal, p99 counts. Among those that miss it, the closer one is better: first in
/// the rate, then in p99.
[[nodiscard]] bool is_better(const TuneResult& a, const TuneResult& b, const TuneGoal& goal,
                             double margin = 0);

/// One for each point that was measured, in the order of the first measurement; medians of those
/// that were measured more than once. Runs that failed do not count.
[[nodiscard]] std::vector<TuneResult> medians(const std::vector<TuneResult>& results);

/// Position of the best eligible one; nothing if there is none.
[[nodiscard]] std::optional<std::size_t> best_of(const std::vector<TuneResult>& results,
                                                 const TuneGoal& goal);

/// How much two results may differ although nothing is different: what their repeated runs did, and
/// at least what two runs of one point do on a quiet machine.
[[nodiscard]] double noise_of(const TuneResult& a, const TuneResult& b);
[[nodiscard]] double p99_noise_of(const TuneResult& a, const TuneResult& b);

/// True if `a` is ahead of `b` by more than the noise of this figure.
[[nodiscard]] bool has_more_throughput(const TuneResult& a, const TuneResult& b);
[[nodiscard]] bool has_lower_p99(const TuneResult& a, const TuneResult& b);

/// The eligible ones that no other one beats in both throughput and p99, by throughput.
[[nodiscard]] std::vector<TuneResult> frontier(const std::vector<TuneResult>& results);

[[nodiscard]] Json point_json(const TunePoint& point);

}  // namespace sluice::tools
