#include "tools/archive/disk_forecast.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace sluice::tools::archive {

void DiskForecast::add(std::uint64_t now_ns, std::vector<std::uint64_t> free_bytes) {
  // A node takes space in whole segments, so a shorter time would often show no loss.
  constexpr std::uint64_t kWindowNs = 900'000'000'000;
  samples_.push_back({now_ns, std::move(free_bytes)});
  while (samples_.front().at_ns + kWindowNs < now_ns) samples_.pop_front();
}

std::optional<double> DiskForecast::seconds_left() const {
  std::optional<double> least;
  for (std::size_t disk = 0; !samples_.empty() && disk < samples_.back().free_bytes.size();
       ++disk) {
    // The disk has filled since it was emptiest.
    const Sample* from = &samples_.front();
    for (const Sample& sample : samples_) {
      if (sample.free_bytes[disk] > from->free_bytes[disk]) from = &sample;
    }
    const Sample& now = samples_.back();
    const auto lost_bytes = static_cast<double>(from->free_bytes[disk] - now.free_bytes[disk]);
    if (lost_bytes == 0) continue;
    const double seconds = static_cast<double>(now.free_bytes[disk]) / lost_bytes *
                           static_cast<double>(now.at_ns - from->at_ns) / 1e9;
    least = std::min(least.value_or(seconds), seconds);
  }
  return least;
}

}  // namespace sluice::tools::archive
