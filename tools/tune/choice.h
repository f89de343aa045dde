// Which result `sluice tune` recommends. No time, no IO: medians in, a position out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "tools/tune/result.h"

namespace sluice::tools {

/// The default settings under the load of `point`. The batch is larger if an entry needs that.
[[nodiscard]] TunePoint defaults_at(const TunePoint& point, const TuneStart& start);

/// Returns the point of `result` without the changes that cannot act: a limit in bytes is reset if
/// both it and its default hold all bytes in flight.
[[nodiscard]] TunePoint without_needless_changes(const TuneResult& result, const TuneStart& start);

/// True if `a` serves the goal better than `b` by more than the spread of their runs, in the figure
/// that counts for this goal. False if one of them is not confirmed.
[[nodiscard]] bool beats(const TuneResult& a, const TuneResult& b, const TuneGoal& goal);

/// The eligible results that could be recommended after more runs, the best one first.
[[nodiscard]] std::vector<TuneResult> contenders(const std::vector<TuneResult>& results,
                                                 const TuneGoal& goal, const TuneStart& start);

/// The position of the result to recommend; nothing if no eligible one was measured.
///
/// 1. Changed settings count only if they beat the defaults under the same load.
/// 2. If the target rate was offered in an open loop, only those results count.
/// 3. Meeting the goal comes first, then being confirmed, then meeting the goal in every run.
/// 4. Among equals, fewer changes win, then smaller settings, then the lower load.
[[nodiscard]] std::optional<std::size_t> recommended(const std::vector<TuneResult>& results,
                                                     const TuneGoal& goal, const TuneStart& start);

/// The measured results that differ from `chosen` in the clients' batch size at most, the smallest
/// first.
[[nodiscard]] std::vector<TuneResult> batch_sizes(const std::vector<TuneResult>& results,
                                                  const TuneResult& chosen);
/// The smallest batch size that is confirmed to be as good as that of `chosen`.
[[nodiscard]] std::uint64_t smallest_equal_batch(const std::vector<TuneResult>& results,
                                                 const TuneResult& chosen, const TuneGoal& goal);

/// The measured results that differ from `chosen` in the fsync policy at most, the safest first.
[[nodiscard]] std::vector<TuneResult> policies(const std::vector<TuneResult>& results,
                                               const TuneResult& chosen);
/// The result to take if acknowledged entries may be lost. A policy must beat all safer ones.
/// Nothing if a policy is not confirmed.
[[nodiscard]] std::optional<TuneResult> policy_if_loss_is_allowed(
    const std::vector<TuneResult>& results, const TuneResult& chosen, const TuneGoal& goal);

/// The codec to take for entries like JSON, of results in the order of kTuneCodecs. It must beat
/// the best one before it. Nothing if one is missing or not confirmed.
[[nodiscard]] std::optional<TuneResult> best_codec(const std::vector<TuneResult>& codecs,
                                                   const TuneGoal& goal);

}  // namespace sluice::tools
