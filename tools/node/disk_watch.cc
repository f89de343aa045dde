#include "tools/node/disk_watch.h"

#include <fmt/format.h>

#include <filesystem>
#include <system_error>
#include <utility>

namespace sluice::tools {

std::optional<std::uint32_t> DiskLevel::look(std::uint64_t capacity_bytes,
                                             std::uint64_t available_bytes) {
  if (capacity_bytes == 0 || available_bytes > capacity_bytes) return std::nullopt;
  const double used = 100.0 * static_cast<double>(capacity_bytes - available_bytes) /
                      static_cast<double>(capacity_bytes);
  if (used < reported_ - 1.0) reported_ = 0;
  for (const std::uint32_t threshold : {kUrgentPercent, kWarnPercent}) {
    if (used < threshold) continue;
    if (reported_ >= threshold) return std::nullopt;
    return reported_ = threshold;
  }
  return std::nullopt;
}

DiskWatch::DiskWatch(std::vector<std::string> paths, std::function<void(const Notice&)> tell)
    : paths_(std::move(paths)), tell_(std::move(tell)), thread_([this] { run(); }) {}

DiskWatch::~DiskWatch() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  ended_.notify_all();
  thread_.join();
}

void DiskWatch::run() {
  std::vector<DiskLevel> levels(paths_.size());
  std::unique_lock lock(mutex_);
  do {
    for (std::size_t i = 0; i < paths_.size(); ++i) look_at(paths_[i], levels[i]);
  } while (!ended_.wait_for(lock, kInterval, [this] { return stopping_; }));
}

void DiskWatch::look_at(const std::string& path, DiskLevel& level) const {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(path, error);
  const auto reached = error ? std::nullopt : level.look(space.capacity, space.available);
  if (!reached) return;
  Notice notice(Notice::Level::kWarning, "disk_fills",
                fmt::format("the disk of {} is {} % full; when it is full, this node takes no "
                            "entries: trim logs, or free some space",
                            path, *reached));
  notice.numbers = {{"percent", *reached}};
  tell_(notice);
}

}  // namespace sluice::tools
