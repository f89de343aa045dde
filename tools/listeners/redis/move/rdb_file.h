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

/// Returns TMPDIR, or else /tmp.
[[nodiscard]] std::string temporary_parent();

}  // namespace sluice::redis
