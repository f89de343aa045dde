// The file that wal-get writes for a server.
#pragma once

#include <cstddef>
#include <filesystem>
#include <span>
#include <string>
#include <vector>

namespace sluice::postgres {

/// Gathers small parts into large writes. The file is made by the first of these, and is removed
/// unless keep() is called. Throws Failure.
class TargetFile {
 public:
  /// Reserves `expected_bytes` at once: that is cheaper than block by block. 0: unknown.
  TargetFile(std::string path, std::size_t expected_bytes);
  ~TargetFile();
  TargetFile(const TargetFile&) = delete;
  TargetFile& operator=(const TargetFile&) = delete;

  void write(std::span<const std::byte> bytes);
  void write_zeros(std::size_t size_bytes);
  /// True if the first `size_bytes` are those of another file.
  [[nodiscard]] bool begins_as(const std::filesystem::path& other, std::size_t size_bytes);
  void keep();

 private:
  void flush();
  [[noreturn]] void fail() const;

  const std::string path_;
  const std::size_t expected_bytes_;
  int file_ = -1;
  std::vector<std::byte> gathered_;
};

}  // namespace sluice::postgres
