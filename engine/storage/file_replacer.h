// Writes a small file durably, in the background: under a temporary name, which takes the place of
// the old file when it is synced. So a crash leaves the old content or the new one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "engine/io/task.h"

namespace sluice::storage {

class FileReplacer {
 public:
  /// `on_done` hears 0 or -errno of each write().
  FileReplacer(io::Io& io, std::string directory, std::function<void(std::int32_t)> on_done)
      : io_(io), directory_(std::move(directory)), on_done_(std::move(on_done)) {}
  FileReplacer(const FileReplacer&) = delete;
  FileReplacer& operator=(const FileReplacer&) = delete;

  /// Precondition: !busy().
  void write(const std::string& name, std::vector<std::byte> bytes);
  [[nodiscard]] bool busy() const { return is_busy_; }

 private:
  io::FileTask run();
  io::FileTask replace();

  io::Io& io_;
  std::string directory_, path_;
  std::function<void(std::int32_t)> on_done_;
  std::vector<std::byte> bytes_;
  bool is_busy_ = false;
  io::FileTask task_;
};

}  // namespace sluice::storage
