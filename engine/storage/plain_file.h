// A file with blocking system calls, for the code that arranges several data directories. That code
// needs symbolic links, which Io lacks, and any thread may run it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace sluice::storage {

/// After the first error, all functions do nothing.
class PlainFile {
 public:
  enum class Mode : std::uint8_t { kRead, kCreate };  // kCreate fails if the file exists

  PlainFile(const std::string& path, Mode mode);
  ~PlainFile();
  PlainFile(const PlainFile&) = delete;
  PlainFile& operator=(const PlainFile&) = delete;

  /// Returns the next bytes, in `buffer`. They are empty at the end of the file.
  [[nodiscard]] std::span<const std::byte> read(std::span<std::byte> buffer);
  void write(std::span<const std::byte> bytes);
  /// Also drops the file from the page cache.
  void sync();
  /// Returns 0 or errno.
  [[nodiscard]] int error() const { return error_; }

 private:
  int descriptor_;
  int error_;
};

/// Makes the names in a directory durable. Returns 0 or errno.
[[nodiscard]] int sync_names_in(const std::string& directory);

/// Returns the names in a directory. Sets `error` to 0 or errno.
[[nodiscard]] std::vector<std::string> list_names(const std::string& directory, int& error);

/// Returns the target of a symbolic link, or an empty string if `path` is no link.
[[nodiscard]] std::string link_text(const std::string& path);

}  // namespace sluice::storage
