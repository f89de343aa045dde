// Finds out whether a shard spends its time on the sockets of many clients. No IO and no clock.
//
// A frame costs the kernel far more than an entry costs the node. If many clients send many frames,
// all would be answered sooner if each sent fewer.
#pragma once

#include <cstdint>
#include <utility>

namespace sluice::serving {

class Crowd {
 public:
  /// A crowd has so many clients and frames within a window. The frames take a third of a core.
  static constexpr std::uint32_t kClientsMin = 128, kFramesMin = 256;
  static constexpr std::uint64_t kWindowNs = 10'000'000;
  static constexpr std::uint64_t kLastsNs = 100'000'000;

  /// A frame with appends has come. `seen_ns` belongs to its client, and only this function uses
  /// it.
  void note(std::uint64_t& seen_ns, std::uint64_t now_ns) {
    if (now_ns - window_ns_ >= kWindowNs) {
      window_ns_ = now_ns;
      clients_ = frames_ = 0;
    }
    if (std::exchange(seen_ns, now_ns) < window_ns_) ++clients_;
    if (++frames_ >= kFramesMin && clients_ >= kClientsMin) ends_ns_ = now_ns + kLastsNs;
  }
  [[nodiscard]] bool is_there(std::uint64_t now_ns) const { return now_ns < ends_ns_; }

 private:
  std::uint64_t window_ns_ = 0;  // when it began
  std::uint32_t clients_ = 0, frames_ = 0;
  std::uint64_t ends_ns_ = 0;
};

}  // namespace sluice::serving
