// A limit for silence that has a known reason (backlog.cc).
#pragma once

#include <cstdint>

namespace sluice::raft {

class Patience {
 public:
  /// Returns true if `ticks` more ticks of silence are excused: all together are at most
  /// `ticks_max`. The caller then counts the silence from zero again.
  [[nodiscard]] bool excuses(std::uint64_t ticks, std::uint64_t ticks_max) {
    if (used_ticks_ > ticks_max || ticks > ticks_max - used_ticks_) return false;
    used_ticks_ += ticks;
    return true;
  }
  /// The awaited message came.
  void renew() { used_ticks_ = 0; }
  [[nodiscard]] bool is_whole() const { return used_ticks_ == 0; }
  /// The awaited message will not come.
  void end() { used_ticks_ = ~std::uint64_t{0}; }

 private:
  std::uint64_t used_ticks_ = 0;
};

}  // namespace sluice::raft
