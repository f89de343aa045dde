// Writes a small file durably, in the background: under a temporary name, which takes the place of
// the old file when it is synced. So a crash leaves the old content or the new one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "engine/io/io.h"

namespace sluice::storage {

class FileReplacer {
 public:
  /// `on_done` hears 0 or -errno of each write().
  FileReplacer(io::Io& io, std::string directory, std::function<void(std::int32_t)> on_done)
      : io_(io), directory_(std::move(directory)), on_done_(std::move(on_done)) {}

  /// Precondition: !busy().
  void write(const std::string& name, std::vector<std::byte> bytes);
  [[nodiscard]] bool busy() const { return step_done_.pending(); }

 private:
  enum class Step : std::uint8_t {
    kOpen,
    kWrite,
    kSync,
    kRename,
    kOpenDirectory,
    kSyncDirectory,
    kRemove
  };
  void on_step(std::int32_t result);
  void end(std::int32_t result);

  io::Io& io_;
  std::string directory_, path_, temporary_;
  std::function<void(std::int32_t)> on_done_;
  std::vector<std::byte> bytes_;
  Step step_ = Step::kOpen;
  std::int32_t error_ = 0;               // why the temporary file is removed
  io::Handle file_ = io::Handle::kNone;  // or the directory
  io::Completion step_done_{io::Completion::bind<&FileReplacer::on_step>(this)};
};

}  // namespace sluice::storage
