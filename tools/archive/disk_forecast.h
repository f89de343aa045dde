// How long the disks of a node last, by the space that they have lost recently.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

namespace sluice::tools::archive {

class DiskForecast {
 public:
  /// Takes the free bytes of each disk, about once a second.
  void add(std::uint64_t now_ns, std::vector<std::uint64_t> free_bytes);
  /// Returns the seconds until the first one is full. Nothing: none is filling.
  [[nodiscard]] std::optional<double> seconds_left() const;

 private:
  struct Sample {
    std::uint64_t at_ns = 0;
    std::vector<std::uint64_t> free_bytes;
  };

  std::deque<Sample> samples_;
};

}  // namespace sluice::tools::archive
