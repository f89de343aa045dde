// The rate and the latency of each second of a measurement. A mean over the whole run hides a
// stall.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "tools/cli/histogram.h"

namespace sluice::tools {

struct BenchSecond {
  struct Latency {
    std::uint64_t p50_ns = 0, p99_ns = 0, max_ns = 0;
  };
  double length_s = 1;               // only that of the last second differs
  std::uint64_t entries = 0;         // acknowledged in it
  std::optional<Latency> latency{};  // of the entries whose outcome came in it

  [[nodiscard]] double entries_per_s() const { return static_cast<double>(entries) / length_s; }
};

/// It reads no clock. The times of the calls do not fall.
class BenchTimeline {
 public:
  /// The last of `count` seconds lasts until end(), so no sliver of a second shows as a stall.
  void begin(std::uint64_t now_ns, std::uint64_t count) {
    open_ns_ = now_ns;
    count_ = count;
  }

  /// Does nothing before begin(). After end(), only the latency counts, for the last second.
  void record(std::uint64_t now_ns, std::uint64_t latency_ns, bool is_acknowledged) {
    if (count_ == 0) return;
    if (!end_ns_) {
      advance(now_ns);
      entries_ += is_acknowledged;
    }
    latency_ns_.record(latency_ns);
  }

  void end(std::uint64_t now_ns) {
    advance(now_ns);
    end_ns_ = now_ns;
  }

  /// Precondition: end(). Call it once.
  [[nodiscard]] std::vector<BenchSecond> take() {
    if (*end_ns_ > open_ns_) close(*end_ns_ - open_ns_);
    count_ = 0;
    return std::move(seconds_);
  }

 private:
  static constexpr std::uint64_t kLengthNs = 1'000'000'000;

  void advance(std::uint64_t now_ns) {
    while (now_ns >= open_ns_ + kLengthNs && seconds_.size() + 1 < count_) close(kLengthNs);
  }

  void close(std::uint64_t length_ns) {
    seconds_.push_back({static_cast<double>(length_ns) / 1e9, std::exchange(entries_, 0)});
    if (latency_ns_.count() > 0) {
      seconds_.back().latency = {latency_ns_.percentile(0.5), latency_ns_.percentile(0.99),
                                 latency_ns_.max()};
    }
    latency_ns_.clear();
    open_ns_ += length_ns;
  }

  std::uint64_t count_ = 0;
  std::optional<std::uint64_t> end_ns_;
  std::vector<BenchSecond> seconds_;
  // The open second.
  std::uint64_t open_ns_ = 0;
  std::uint64_t entries_ = 0;
  Histogram latency_ns_;
};

}  // namespace sluice::tools
