// An RDB file that is read, and one that is written. Their functions throw Error.
#pragma once

#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>

#include "tools/listeners/redis/proxy/sockets.h"

namespace sluice::redis {

class RdbFile {
 public:
  static constexpr std::size_t kPartBytes = 512u << 10;

  /// Checks its beginning and its checksum. Errors call it `name`.
  RdbFile(const std::string& path, std::string name);

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] std::uint64_t size_bytes() const { return size_bytes_; }
  /// Valid until the next call.
  [[nodiscard]] std::string_view read_part(std::uint64_t offset, std::size_t size_max = kPartBytes);
  void check_unchanged() const;

 private:
  [[nodiscard]] bool ends_with_its_checksum();

  const std::string name_;
  Fd file_;
  std::uint64_t size_bytes_ = 0;
  timespec changed_{};
  std::string part_;
};

/// A file beside its target that only the user can read. It is removed unless it is published.
class NewFile {
 public:
  explicit NewFile(std::string target);
  ~NewFile();
  NewFile(const NewFile&) = delete;
  NewFile& operator=(const NewFile&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }
  void write(std::string_view bytes);
  /// Replaces the target. A crash leaves the old file or the whole new one.
  void publish();

 private:
  const std::string target_;
  std::string path_;
  Fd file_;
};

/// Returns TMPDIR, or else /tmp.
[[nodiscard]] std::string temporary_parent();

}  // namespace sluice::redis
