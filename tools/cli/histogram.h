// A log-linear histogram of times: 128 buckets for each power of two, so that what it reports is at
// most 1/128 (0.8 %) above what was recorded, from 1 ns to 18 minutes, in 35 KB and without a
// division.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>

#include "wire/log_linear.h"

namespace sluice::tools {

class Histogram : public LogLinear<7> {
 public:
  void record(std::uint64_t value, std::uint64_t count = 1) {
    counts_[bucket_of(value)] += count;
    count_ += count;
    max_ = std::max(max_, value);
  }

  void merge(const Histogram& other) {
    for (std::size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
    count_ += other.count_;
    max_ = std::max(max_, other.max_);
  }

  /// Calls visit(value, count) with what record() needs to make an equal histogram.
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      if (counts_[i] != 0) visit(i == bucket_of(max_) ? max_ : highest_in(i), counts_[i]);
    }
  }

  void clear() { *this = Histogram(); }

  [[nodiscard]] std::uint64_t count() const { return count_; }
  /// Exact.
  [[nodiscard]] std::uint64_t max() const { return max_; }

  /// The smallest reported value that at least `share` (0 to 1) of what was recorded does not
  /// exceed. Never above max(). 0 if nothing was recorded.
  [[nodiscard]] std::uint64_t percentile(double share) const {
    if (count_ == 0) return 0;
    const auto wanted = static_cast<std::uint64_t>(std::ceil(share * static_cast<double>(count_)));
    const std::uint64_t rank = std::clamp<std::uint64_t>(wanted, 1, count_);
    std::uint64_t seen = 0;
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      seen += counts_[i];
      if (seen >= rank) return i + 1 == counts_.size() ? max_ : std::min(highest_in(i), max_);
    }
    return max_;
  }

 private:
  std::array<std::uint64_t, kBuckets> counts_{};
  std::uint64_t count_ = 0;
  std::uint64_t max_ = 0;
};

}  // namespace sluice::tools
