// Spreads a snapshot over time while the store takes many writes. All nodes write it at once, and
// at full speed it would take the disks from the commits.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <thread>
#include <utility>

#include "engine/replica/state_machine.h"

namespace sluice::etcd::server {

class PacedWriter final : public SnapshotWriter {
 public:
  static constexpr std::uint64_t kStepBytes = 256u << 10;
  /// A store that takes less during a step and its pauses is not busy.
  static constexpr std::uint64_t kBusyBytesMin = 4096;
  /// So the pauses alone never hold a snapshot below 31 MiB/s.
  static constexpr int kPausesPerStepMax = 4;
  static void sleep() { std::this_thread::sleep_for(std::chrono::milliseconds(2)); }

  /// Returns the pace at which a snapshot of `size_bytes` ends within `log_bytes` of log, and
  /// within an eighth of the disk's `free_bytes`: no trim frees that log until then.
  [[nodiscard]] static double pace_for(std::uint64_t size_bytes, std::uint64_t log_bytes,
                                       std::uint64_t free_bytes) {
    const std::uint64_t room_bytes =
        std::max<std::uint64_t>(1, std::min(log_bytes, free_bytes / 8));
    return std::max(1.0, static_cast<double>(size_bytes) / static_cast<double>(room_bytes));
  }

  /// It pauses only while it is ahead of `pace` bytes of snapshot for each byte that is added to
  /// `applied_bytes`. So the log that is written meanwhile has a bound.
  PacedWriter(SnapshotWriter& out, const std::atomic<std::uint64_t>& applied_bytes, double pace,
              std::function<void()> pause = sleep)
      : out_(out), applied_bytes_(applied_bytes), pace_(pace), pause_(std::move(pause)) {}

  void write(std::span<const std::byte> bytes) override {
    out_.write(bytes);
    const std::uint64_t steps_before = written_bytes_ / kStepBytes;
    written_bytes_ += bytes.size();
    if (written_bytes_ / kStepBytes == steps_before) return;
    const std::uint64_t before = std::exchange(applied_at_step_, applied_bytes_.load());
    if (applied_at_step_ - before < kBusyBytesMin) return;
    for (int pauses = 0; pauses < kPausesPerStepMax && is_ahead(); ++pauses) pause_();
  }
  void add_to_digest(std::string_view item) override { out_.add_to_digest(item); }

 private:
  [[nodiscard]] bool is_ahead() const {
    return static_cast<double>(written_bytes_) >
           pace_ * static_cast<double>(applied_bytes_ - applied_at_start_);
  }

  SnapshotWriter& out_;
  const std::atomic<std::uint64_t>& applied_bytes_;
  const double pace_;
  const std::function<void()> pause_;
  const std::uint64_t applied_at_start_ = applied_bytes_;
  std::uint64_t applied_at_step_ = applied_at_start_;
  std::uint64_t written_bytes_ = 0;
};

}  // namespace sluice::etcd::server
