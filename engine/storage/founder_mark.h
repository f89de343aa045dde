// Empty folders of a data directory, which keep it from taking part where it must not. They are not
// flags in the file `admission`, because version 0.3.0 heeds the first two as well.
#pragma once

#include <cerrno>
#include <cstdint>
#include <string>

#include "engine/io/io.h"

namespace sluice::storage {

class FolderMark {
 public:
  explicit constexpr FolderMark(const char* name) : name_(name) {}

  [[nodiscard]] std::string path(const std::string& data_dir) const {
    return data_dir + "/" + name_;
  }

  /// It is durable after the next sync of `data_dir`. Returns 0 or -errno.
  [[nodiscard]] std::int32_t set(io::Io& io, const std::string& data_dir) const {
    int error = 0;
    return io.make_directory(path(data_dir).c_str(), error) ? 0 : -error;
  }
  void remove(io::Io& io, const std::string& data_dir) const {
    io.remove_directory(path(data_dir).c_str());
  }
  /// A mark that this user may not read counts too.
  [[nodiscard]] bool is_set(io::Io& io, const std::string& data_dir) const {
    int error = 0;
    return io.list_directory(path(data_dir).c_str(), error).has_value() || error == EACCES;
  }

 private:
  const char* name_;
};

/// The directory was made with --peer or by a restore, and has not stored its members yet.
inline constexpr FolderMark kUnfounded("unfounded");
/// The directory has founded a cluster, and then met a node of an earlier one with the same name.
inline constexpr FolderMark kFoundedTwice("founded-twice");
/// The node has heard that its cluster has gone on without it, after `sluice recover --lost`.
inline constexpr FolderMark kDeclaredLost("declared-lost");
/// The node has joined with an empty directory, and is not ready yet (placement/arrival.h).
inline constexpr FolderMark kNew("new");

}  // namespace sluice::storage
