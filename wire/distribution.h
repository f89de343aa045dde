// How often values of each size came up: log-linear buckets, 16 for each power of two, so that a
// bucket's largest value is at most 1/16 above its smallest. The form in which a node counts how
// long the stages of a commit take (ClientStatusReply), in 5 KB each and without a division.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "wire/log_linear.h"

namespace sluice {

class Distribution : public LogLinear<4> {
 public:
  void record(std::uint64_t value) { ++counts_[bucket_of(value)]; }
  /// `count` values of a bucket, as another node counted them. Precondition: bucket < kBuckets.
  void add(std::size_t bucket, std::uint64_t count) { counts_[bucket] += count; }
  [[nodiscard]] std::uint64_t count_in(std::size_t bucket) const { return counts_[bucket]; }

 private:
  std::array<std::uint64_t, kBuckets> counts_{};
};

}  // namespace sluice
