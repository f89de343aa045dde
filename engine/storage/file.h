// Files for tasks. All arguments must live until the task is done.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "engine/io/task.h"

namespace sluice::storage {

/// The errno for a file that is too short, or that does not match its checksums.
inline constexpr int kDamaged = EBADMSG;

class File {
 public:
  enum class Mode : std::uint8_t {
    kRead,
    kReadDirect,
    kCreate,     // also opens a file that exists, and keeps its bytes
    kCreateNew,  // fails with EEXIST instead
    kOverwrite,  // as kCreate, and the next start waits for its late writes (last_writes.h)
    kWriteDirect,
    kDirectory
  };

  explicit File(io::Io& io) : io_(io) {}
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  ~File();

  io::FileTask open(const std::string& path, Mode mode);
  /// Both transfer all bytes, or fail.
  io::FileTask read(std::span<std::byte> buffer, std::uint64_t offset) {
    return read_at_least(buffer.size(), buffer, offset);
  }
  io::FileTask write(std::span<const std::byte> bytes, std::uint64_t offset);
  io::FileTask read_at_least(std::size_t size_bytes, std::span<std::byte> buffer,
                             std::uint64_t offset);
  io::FileTask allocate(std::uint64_t size_bytes);
  io::FileTask sync();
  [[nodiscard]] int shorten(std::uint64_t size_bytes) { return io_.shorten(handle_, size_bytes); }
  void drop_cached() { io_.drop_cached(handle_); }

 private:
  io::Io& io_;
  io::Handle handle_ = io::Handle::kNone;
};

/// Writes `bytes` at the beginning of the file, and syncs it.
io::FileTask write_file(io::Io& io, const std::string& path, File::Mode mode,
                        std::span<const std::byte> bytes);
io::FileTask rename_file(io::Io& io, const std::string& from, const std::string& to);
/// A file that is missing is no error.
io::FileTask remove_file(io::Io& io, const std::string& path);
io::FileTask sync_names(io::Io& io, const std::string& directory);

}  // namespace sluice::storage
