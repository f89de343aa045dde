// The quotas of one user at Kafka's port, and how much of them is used. Threads share it.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>

#include "engine/access/meter.h"
#include "wire/acl.h"

namespace sluice::access {

class QuotaMeters {
 public:
  explicit QuotaMeters(const Quotas& quotas) : quotas_(quotas) {}

  [[nodiscard]] const Quotas& quotas() const { return quotas_; }

  /// As Caller::spend().
  [[nodiscard]] std::uint64_t spend(Quota quota, std::uint64_t amount, std::uint64_t now_ns) {
    Meter& meter = meters_[static_cast<std::size_t>(quota)];
    meter.charge(quota == Quota::kPartitionChanges ? amount * kParts : amount, now_ns);
    return std::max(meter.admits_at_ns(), now_ns) - now_ns;
  }

 private:
  /// A meter counts whole numbers, and a rate of partitions can be below 1.
  static constexpr std::uint64_t kParts = 1'000'000;
  static constexpr std::uint64_t kSecondNs = 1'000'000'000;

  [[nodiscard]] std::uint64_t per_s(Quota quota, std::uint64_t factor) const {
    const double rate = std::ceil(quotas_.of(quota) * static_cast<double>(factor));
    return static_cast<std::uint64_t>(std::min(rate, Quotas::kValueMax));
  }

  const Quotas quotas_;
  std::array<Meter, Quotas::kNames.size()> meters_{
      Meter(per_s(Quota::kProducedBytes, 1), kSecondNs),
      Meter(per_s(Quota::kFetchedBytes, 1), kSecondNs),
      Meter(per_s(Quota::kRequestTime, kSecondNs / 100), kSecondNs),
      Meter(per_s(Quota::kPartitionChanges, kParts), 10 * kSecondNs)};
};

}  // namespace sluice::access
