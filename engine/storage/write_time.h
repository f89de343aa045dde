// The mean time of the latest writes, without single stalls and short slow spells.
//
// A quiet node writes nothing. These would stay in a plain mean, and `sluice health` would call the
// disk slow until the next load.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>

namespace sluice::storage {

class WriteTime {
 public:
  void record(std::uint64_t submitted_ns, std::uint64_t done_ns) {
    if (submitted_ns < done_ns_) return;  // one stall holds up all writes in flight
    done_ns_ = done_ns;
    std::uint64_t ns = done_ns - submitted_ns;
    (stalled_ <<= 1)[0] = ns > kStallNs;
    if (stalled_.count() < kStallsMin) ns = std::min(ns, kStallNs);
    if (ns > kStallNs) {
      if (mean_ns_ <= kStallNs) spell_begin_ns_ = done_ns;
      spell_end_ns_ = done_ns;
    }
    mean_ns_ = mean_ns_ == 0 ? ns : (mean_ns_ * (kWritesOfMean - 1) + ns) / kWritesOfMean;
  }

  /// 0: there was no write.
  [[nodiscard]] std::uint64_t mean_ns(std::uint64_t now_ns) const {
    const bool is_over =
        spell_end_ns_ - spell_begin_ns_ < kLastingNs && now_ns >= spell_end_ns_ + kOverNs;
    return is_over ? std::min(mean_ns_, kStallNs) : mean_ns_;
  }

 private:
  static constexpr std::uint64_t kWritesOfMean = 8;
  /// A write counts with at most this time, unless so many of the latest ones took longer.
  static constexpr std::uint64_t kStallNs = 40'000'000, kStallsMin = 4;
  /// A spell of slow writes ends kOverNs after the last one. One of kLastingNs needs fast writes.
  static constexpr std::uint64_t kOverNs = 10'000'000'000, kLastingNs = 60'000'000'000;

  std::uint64_t mean_ns_ = 0;
  std::uint64_t done_ns_ = 0;  // of the last write that counted
  std::uint64_t spell_begin_ns_ = 0, spell_end_ns_ = 0;
  std::bitset<kWritesOfMean> stalled_;
};

}  // namespace sluice::storage
