// How fast a busy log gives back the files that a large trim has freed. No IO and no clock.
//
// A filesystem may tell the disk of each freed block (ext4 with `discard`, which clouds mount by
// default), and writes wait behind that. Measured: three nodes unlinked a GB each, and for four
// seconds a write took 80 ms instead of 3.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace sluice::storage {

class UnlinkPace {
 public:
  static constexpr std::uint64_t kBytesPerS = 32u << 20;
  /// And this part of the surplus in each second, so that a terabyte is gone within half an hour.
  static constexpr std::uint64_t kSurplusParts = 256;

  explicit UnlinkPace(std::uint64_t file_bytes) : file_bytes_(file_bytes) {}

  /// How many of `surplus` files may go now. A long wait earns no more than a short one.
  [[nodiscard]] std::size_t allowed(std::size_t surplus, std::uint64_t now_ns) const {
    if (surplus == 0) return 0;
    const std::uint64_t bytes_per_s = kBytesPerS + surplus * file_bytes_ / kSurplusParts;
    const std::uint64_t pause_ns =
        std::max<std::uint64_t>(file_bytes_ * kSecondNs / bytes_per_s, 1);
    const std::uint64_t passed_ns = std::min(now_ns - last_ns_, std::max(pause_ns, kBurstNs));
    return std::min<std::size_t>(surplus, passed_ns / pause_ns);
  }
  void on_unlinked(std::uint64_t now_ns) { last_ns_ = now_ns; }

 private:
  static constexpr std::uint64_t kSecondNs = 1'000'000'000;
  /// Small files go several at a time, because the caller asks only once in a tick.
  static constexpr std::uint64_t kBurstNs = 50'000'000;

  std::uint64_t file_bytes_;
  std::uint64_t last_ns_ = 0;
};

}  // namespace sluice::storage
