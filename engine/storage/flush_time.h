// How long the next flush will probably take, by the last three. Does no IO.
//
// Unlike a mean (write_time.h), it follows the first slow flush at once, and forgets a single stall
// with the next flush.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace sluice::storage {

/// From this time for a write on, a disk is slow whatever the other nodes have.
inline constexpr std::uint64_t kSlowWriteNs = 250'000'000;

class FlushTime {
 public:
  /// A longer flush counts with this time, which bounds the time-outs that follow from it.
  static constexpr std::uint64_t kNsMax = 10'000'000'000;

  void record(std::uint64_t submitted_ns, std::uint64_t done_ns) {
    if (submitted_ns < done_ns_) return;  // one stall holds up all flushes in flight
    done_ns_ = done_ns;
    ns_ = {std::min(done_ns - submitted_ns, kNsMax), ns_[0], ns_[1]};
  }

  [[nodiscard]] std::uint64_t expected_ns() const {
    return std::max(ns_[0], std::min(ns_[1], ns_[2]));
  }
  /// The shorter of the last two flushes, if both were slow. Otherwise 0.
  [[nodiscard]] std::uint64_t slow_ns() const {
    const std::uint64_t ns = std::min(ns_[0], ns_[1]);
    return ns >= kSlowWriteNs ? ns : 0;
  }

 private:
  std::array<std::uint64_t, 3> ns_{};  // the newest first
  std::uint64_t done_ns_ = 0;
};

/// What a stream knows of the speed of its disk.
struct DiskTimes {
  std::uint64_t flush_ns = 0;  // FlushTime::expected_ns()
  std::uint64_t write_ns = 0;  // WriteTime::mean_ns()
  std::uint64_t wait_ns = 0;   // the age of the oldest write, sync or wait for a segment
};

}  // namespace sluice::storage
