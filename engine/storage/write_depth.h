// Decides beside how many writes a chunk may be written before it is full.
//
// On most disks a third write only waits behind the other two, and makes all of them smaller. Disks
// with many queues may gain. So a log begins with two, and tries the other depth now and then:
// for one slice of time, which it compares with the slice before. Only slices in which the depth
// matters are compared, that is with chunks that are ready beside two writes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace sluice::storage {

class WriteDepth {
 public:
  static constexpr std::uint32_t kShallow = 2;
  static constexpr std::uint64_t kSliceNs = 50'000'000;
  /// Slices between two trials, so that the worse depth gets too little time to set the p99.
  static constexpr std::uint32_t kSlicesPerTrial = 160;
  /// Slices also differ by chance. So the depth changes after this many won trials in a row.
  static constexpr std::uint32_t kWinsNeeded = 3;
  /// The deeper queue must write so much more, because it also makes commits wait longer.
  static constexpr double kGainMin = 1.05;

  /// `deep`: the most writes in flight.
  explicit WriteDepth(std::uint32_t deep) : deep_(deep) {}

  [[nodiscard]] std::uint32_t depth() const {
    return is_deep_ != in_trial_ ? deep_ : std::min(kShallow, deep_);
  }

  /// A chunk is ready while at least kShallow writes are in flight.
  void on_contended() { contended_ = true; }

  void on_written(std::uint64_t size_bytes, std::uint64_t now_ns) {
    bytes_ += size_bytes;
    if (now_ns - began_ns_ < kSliceNs) return;
    const std::uint64_t length_ns = now_ns - std::exchange(began_ns_, now_ns);
    const double rate =
        static_cast<double>(std::exchange(bytes_, 0)) / static_cast<double>(length_ns);
    // A longer slice had a pause in it.
    if (std::exchange(contended_, false) && length_ns < 2 * kSliceNs) {
      end_slice(rate);
    } else {
      in_trial_ = false;
    }
  }

 private:
  void end_slice(double rate) {
    if (!std::exchange(in_trial_, false)) {
      usual_rate_ = rate;
      in_trial_ = wins_ > 0 || ++slices_ >= kSlicesPerTrial;
      return;
    }
    slices_ = 0;
    const bool deep_pays =
        is_deep_ ? usual_rate_ >= kGainMin * rate : rate >= kGainMin * usual_rate_;
    wins_ = deep_pays != is_deep_ ? wins_ + 1 : 0;
    if (wins_ < kWinsNeeded) return;
    wins_ = 0;
    is_deep_ = deep_pays;
  }

  std::uint32_t deep_;
  bool is_deep_ = false;
  bool in_trial_ = false;
  bool contended_ = false;    // in this slice
  std::uint32_t slices_ = 0;  // since the last trial
  std::uint32_t wins_ = 0;
  std::uint64_t began_ns_ = 0, bytes_ = 0;  // of this slice
  double usual_rate_ = 0;                   // of the last slice that was no trial
};

}  // namespace sluice::storage
