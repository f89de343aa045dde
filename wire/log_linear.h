// The buckets of a log-linear histogram: 2^kBits for each power of two, found without a division.
// A bucket's largest value is at most 1/2^kBits above its smallest.
//
// With 4 bits, a value below 32 has a bucket of its own. Above, `shift` is such that value >> shift
// lies in [16, 31]; the bucket is shift * 16 + (value >> shift), which grows without gaps:
//   value 31 -> 31, 32 and 33 -> 32, 62 and 63 -> 47, 64 to 67 -> 48, ...
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace sluice {

template <unsigned kBits>
class LogLinear {
  static constexpr unsigned kValueBits = 40;
  static constexpr std::size_t kPerPower = std::size_t{1} << kBits;

 public:
  /// Largest value that is told apart (as ns: 18 minutes); larger ones go to the last bucket.
  static constexpr std::uint64_t kValueMax = (1ull << kValueBits) - 1;
  static constexpr std::size_t kBuckets = (kValueBits - kBits + 1) * kPerPower;

  static constexpr std::size_t bucket_of(std::uint64_t value) {
    const std::uint64_t bounded = std::min(value, kValueMax);
    const auto width = static_cast<unsigned>(std::bit_width(bounded));
    const unsigned shift = width > kBits + 1 ? width - (kBits + 1) : 0;
    return shift * kPerPower + static_cast<std::size_t>(bounded >> shift);
  }
  static constexpr std::uint64_t lowest_in(std::size_t bucket) {
    if (bucket < 2 * kPerPower) return bucket;
    const std::size_t shift = bucket / kPerPower - 1;
    return (std::uint64_t{bucket} - shift * kPerPower) << shift;
  }
  static constexpr std::uint64_t highest_in(std::size_t bucket) {
    return bucket + 1 < kBuckets ? lowest_in(bucket + 1) - 1 : kValueMax;
  }
};

}  // namespace sluice
