// Warns when a disk of a node fills up.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "engine/notice.h"

namespace sluice::tools {

class DiskLevel;

class DiskWatch {
 public:
  static constexpr std::chrono::seconds kInterval{10};

  /// Looks at the filesystems of `paths` at once and then every ten seconds, in a thread of its
  /// own. `tell` gets a warning for each threshold.
  DiskWatch(std::vector<std::string> paths, std::function<void(const Notice&)> tell);
  ~DiskWatch();
  DiskWatch(const DiskWatch&) = delete;
  DiskWatch& operator=(const DiskWatch&) = delete;

 private:
  void run();
  void look_at(const std::string& path, DiskLevel& level) const;

  std::vector<std::string> paths_;
  std::function<void(const Notice&)> tell_;
  std::mutex mutex_;
  std::condition_variable ended_;
  bool stopping_ = false;
  std::thread thread_;
};

/// The thresholds that were passed upwards since the last look.
class DiskLevel {
 public:
  static constexpr std::uint32_t kWarnPercent = 85, kUrgentPercent = 95;

  /// Returns the threshold in percent if the disk has just reached it; then it is quiet until the
  /// disk was one percent below.
  [[nodiscard]] std::optional<std::uint32_t> look(std::uint64_t capacity_bytes,
                                                  std::uint64_t available_bytes);

 private:
  std::uint32_t reported_ = 0;
};

}  // namespace sluice::tools
