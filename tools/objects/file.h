// A file or directory with blocking calls. Each throws a Failure that names it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace sluice::tools::objects {

class File {
 public:
  /// `flags`: of open(2). Only its owner and their group may read a new file.
  File(std::string path, int flags);
  ~File();
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  void read(std::span<std::byte> bytes, std::uint64_t offset) const;
  void write(std::span<const std::byte> bytes, std::uint64_t offset) const;
  /// Lets the disk begin, so that sync() has less to wait for.
  void begin_sync() const;
  /// Makes it durable. Later reads come from the disk.
  void sync() const;
  /// Returns false if another process has the lock.
  [[nodiscard]] bool try_lock() const;
  /// Waits for a lock that others may have too. A filesystem without locks gives none.
  void lock_shared() const;

 private:
  [[noreturn]] void fail(std::string_view verb) const;

  std::string path_;
  int fd_;
};

/// Creates the directory if it is missing, durably.
void make_directory(const std::string& path);
/// True if it is missing, or has only what a new filesystem has.
[[nodiscard]] bool is_unused(const std::string& directory);

}  // namespace sluice::tools::objects
