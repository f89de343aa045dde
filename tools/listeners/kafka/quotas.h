// How requests count against their user's quotas (docs/kafka/access.md). A request always passes
// whole. While the user is above a quota, its connections begin no further request of that kind.
#pragma once

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/protocol/data_generated.h"
#include "wire/acl.h"

namespace sluice::kafka {

/// Returns the time of Io::now_ns(), but fresh, and on any thread.
[[nodiscard]] inline std::uint64_t quota_clock_ns() {
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(now.count());
}

/// Counts `amount`, and returns `throttle_time_ms` for the answer. Clients wait so long by
/// themselves, so their next request does not time out.
[[nodiscard]] inline std::int32_t throttle_ms(const Caller& caller, Quota quota,
                                              std::uint64_t amount = 0) {
  if (caller.quotas() == nullptr) return 0;
  const std::uint64_t now_ns = quota_clock_ns();
  const std::uint64_t wait_ns =
      std::max(caller.spend(quota, amount, now_ns), caller.spend(Quota::kRequestTime, 0, now_ns));
  return static_cast<std::int32_t>(
      std::min<std::uint64_t>(wait_ns / 1'000'000, std::numeric_limits<std::int32_t>::max()));
}

/// Counts the time since `began_ns`. As in Kafka, one request costs at most a second of the quota,
/// so a tiny default does not lock out the admin who could remove it.
///
/// Precondition: the caller has quotas.
inline void spend_request_time(const Caller& caller, std::uint64_t began_ns) {
  constexpr double kPercentNs = 1e7;
  const double amount_ns =
      std::min(static_cast<double>(quota_clock_ns() - began_ns),
               std::ceil(caller.quotas()->of(Quota::kRequestTime) * kPercentNs));
  (void)caller.spend(Quota::kRequestTime, static_cast<std::uint64_t>(amount_ns), began_ns);
}

/// Counts the records of an answer, and sets its `throttle_time_ms`.
inline void throttle(FetchResponse& response, const Caller& caller) {
  if (caller.quotas() == nullptr) return;
  std::size_t size_bytes = 0;
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      for (const Slice slice : partition.records.slices) size_bytes += slice.size();
    }
  }
  response.throttle_time_ms = throttle_ms(caller, Quota::kFetchedBytes, size_bytes);
}

/// Limits the records of one Fetch to a second of the user's quota, so that its pauses are short.
[[nodiscard]] inline std::size_t within_quota(const Caller& caller, std::size_t size_bytes) {
  const double rate = caller.quotas() != nullptr ? caller.quotas()->of(Quota::kFetchedBytes) : 0;
  return rate == 0 ? size_bytes : std::min(size_bytes, static_cast<std::size_t>(rate));
}

}  // namespace sluice::kafka
