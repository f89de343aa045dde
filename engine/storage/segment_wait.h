// Measures how long records wait for the next segment. Does no IO.
//
// A wait begins when a record finds no segment. It ends when a segment is begun, or when nobody has
// asked for a whole tick. Short waits are normal under a full load, and do not count.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

namespace sluice::storage {

class SegmentWait {
 public:
  static constexpr std::uint64_t kLongNs = 100'000'000;

  void on_no_segment(std::uint64_t now_ns) {
    if (!began_ns_) began_ns_ = counted_to_ns_ = now_ns;
    asked_ = true;
  }
  void on_segment(std::uint64_t now_ns) {
    count(now_ns);
    began_ns_.reset();
  }
  void tick(std::uint64_t now_ns) {
    if (!std::exchange(asked_, false)) began_ns_.reset();
    count(now_ns);
  }

  /// The sum of the long waits. It includes the current one up to the last tick.
  [[nodiscard]] std::uint64_t sum_ns() const { return sum_ns_; }
  /// The current wait up to the last tick, if it is long. Otherwise 0.
  [[nodiscard]] std::uint64_t current_ns() const {
    return began_ns_ ? counted_to_ns_ - *began_ns_ : 0;
  }

 private:
  void count(std::uint64_t now_ns) {
    if (!began_ns_ || now_ns - *began_ns_ < kLongNs) return;
    sum_ns_ += now_ns - std::exchange(counted_to_ns_, now_ns);
  }

  std::optional<std::uint64_t> began_ns_;
  std::uint64_t counted_to_ns_ = 0;
  std::uint64_t sum_ns_ = 0;
  bool asked_ = false;  // since the last tick
};

}  // namespace sluice::storage
