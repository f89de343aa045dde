// Decides beside how many writes a chunk may be written before it is full.
//
// If the disk's bandwidth is the limit, a second write only waits behind the first, makes both
// smaller, and needs a flush of its own. Disks with many queues or a long way may gain. So a log
// begins with one write. Now and then it tries twice or half the depth: for one slice of time,
// which it compares with the slice before. Only slices in which a large chunk was ready beside a
// write are compared. The first chunk of a trial has waited under the old depth, so a gain may not
// show on a disk that needs half a slice for a write.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace sluice::storage {

class WriteDepth {
 public:
  static constexpr std::uint64_t kSliceNs = 50'000'000;
  /// Slices between two trials, so that the worse depth gets too little time to set the p99.
  static constexpr std::uint32_t kSlicesPerTrial = 160;
  /// The pause after the start and after a change. It doubles with each lost trial.
  static constexpr std::uint32_t kSlicesPerTrialMin = 20;
  /// Slices also differ by chance. So the depth changes after this many won trials in a row.
  static constexpr std::uint32_t kWinsNeeded = 3;
  /// The deeper queue must write so much more, because it also makes commits wait longer.
  static constexpr double kGainMin = 1.05;
  /// Under a fixed rate all depths write as much. Then the deeper one must shorten the wait.
  static constexpr double kWaitShareMax = 0.85;

  explicit WriteDepth(std::uint32_t depth_max) : depth_max_(depth_max) {}

  [[nodiscard]] std::uint32_t depth() const { return in_trial_ ? other_depth() : depth_; }

  /// A large chunk is ready while a write is in flight.
  void on_contended() { contended_ = true; }

  /// `begun_ns`: when the chunk got its first batch.
  void on_written(std::uint64_t size_bytes, std::uint64_t begun_ns, std::uint64_t now_ns) {
    bytes_ += static_cast<double>(size_bytes);
    byte_ns_ += static_cast<double>(size_bytes) * static_cast<double>(now_ns - begun_ns);
    if (now_ns - began_ns_ < kSliceNs) return;
    const std::uint64_t length_ns = now_ns - std::exchange(began_ns_, now_ns);
    const Slice slice{bytes_ / static_cast<double>(length_ns), byte_ns_ / bytes_};
    bytes_ = byte_ns_ = 0;
    // A longer slice had a pause in it, or the disk is too slow for trials.
    if (std::exchange(contended_, false) && length_ns < 2 * kSliceNs) {
      end_slice(slice);
    } else if (std::exchange(in_trial_, false)) {
      slices_ = wins_ = 0;
    }
  }

 private:
  struct Slice {
    double rate = 0, wait_ns = 0;
  };

  [[nodiscard]] static bool pays(const Slice& deep, const Slice& shallow) {
    return deep.rate >= kGainMin * shallow.rate ||
           (kGainMin * deep.rate >= shallow.rate &&
            deep.wait_ns <= kWaitShareMax * shallow.wait_ns);
  }

  [[nodiscard]] std::uint32_t other_depth() const {
    const bool deeper = depth_ == 1 || (tries_deeper_ && depth_ < depth_max_);
    return deeper ? std::min(2 * depth_, depth_max_) : (depth_ + 1) / 2;
  }

  void end_slice(const Slice& slice) {
    if (!std::exchange(in_trial_, false)) {
      usual_ = slice;
      in_trial_ = wins_ > 0 || ++slices_ >= slices_per_trial_;
      return;
    }
    slices_ = 0;
    const bool deeper = other_depth() > depth_;
    const bool wins = deeper ? pays(slice, usual_) : !pays(usual_, slice);
    if (wins && ++wins_ < kWinsNeeded) return;
    wins_ = 0;
    if (wins) depth_ = other_depth();
    tries_deeper_ = deeper == wins;
    slices_per_trial_ =
        wins ? kSlicesPerTrialMin : std::min(2 * slices_per_trial_, kSlicesPerTrial);
  }

  std::uint32_t depth_max_;
  std::uint32_t depth_ = 1;
  std::uint32_t slices_per_trial_ = kSlicesPerTrialMin;
  bool tries_deeper_ = true;
  bool in_trial_ = false;
  bool contended_ = false;    // in this slice
  std::uint32_t slices_ = 0;  // since the last trial
  std::uint32_t wins_ = 0;
  std::uint64_t began_ns_ = 0;  // of this slice
  double bytes_ = 0, byte_ns_ = 0;
  Slice usual_;  // the last slice that was no trial
};

}  // namespace sluice::storage
