// Files for tasks. All arguments must live until the task is done.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "engine/io/task.h"

namespace sluice::state {

using io::Operation;
using Task = io::FileTask;

/// The errno for a file that is too short, or that does not match its checksums.
inline constexpr int kDamaged = EBADMSG;

class File {
 public:
  enum class Mode : std::uint8_t { kRead, kReadDirect, kCreate, kWriteDirect, kDirectory };

  explicit File(io::Io& io) : io_(io) {}
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  ~File();

  /// kCreate also opens a file that exists, and keeps its bytes.
  Task open(const std::string& path, Mode mode);
  /// Both transfer all bytes, or fail.
  Task read(std::span<std::byte> buffer, std::uint64_t offset) {
    return read_at_least(buffer.size(), buffer, offset);
  }
  Task write(std::span<const std::byte> bytes, std::uint64_t offset);
  Task read_at_least(std::size_t size_bytes, std::span<std::byte> buffer, std::uint64_t offset);
  Task allocate(std::uint64_t size_bytes);
  Task sync();
  [[nodiscard]] int shorten(std::uint64_t size_bytes) { return io_.shorten(handle_, size_bytes); }
  void drop_cached() { io_.drop_cached(handle_); }

 private:
  io::Io& io_;
  io::Handle handle_ = io::Handle::kNone;
};

Task rename_file(io::Io& io, const std::string& from, const std::string& to);
/// A file that is missing is no error.
Task remove_file(io::Io& io, const std::string& path);
Task sync_names(io::Io& io, const std::string& directory);

}  // namespace sluice::state
