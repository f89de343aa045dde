// The files `copies.a` and `copies.b` of a shard (engine/placement/README.md).
//
// A full disk must be able to drop a copy, so both are overwritten in place, one after the other.
// A crash tears at most one of them. Nobody acts on a change before both have it, so damage to one
// takes no change back.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/io/task.h"
#include "engine/storage/founder_mark.h"

namespace sluice::storage {

/// An empty folder beside the files, made when the first is durable. Without their lines, a node
/// would begin its dropped groups again.
inline constexpr FolderMark kHasCopies("has-copies");

struct CopiesFile {
  std::vector<std::byte> content{};
  std::uint64_t counter = 0;  // rises with each write; 0: there was none
  bool a_is_newer = false;    // so `copies.b` has to be overwritten first
  bool are_equal = true;
};

/// From the bytes of one file. Nothing: it is damaged.
[[nodiscard]] std::optional<CopiesFile> decode_copies_file(std::span<const std::byte> bytes);

/// Returns the newer file. Blocks.
/// Errors  one line for people.
[[nodiscard]] std::expected<CopiesFile, std::string> read_copies_file(io::Io& io,
                                                                      const std::string& directory);

/// Makes durable what a killed process has left of them. Blocks. Returns 0 or -errno.
[[nodiscard]] std::int32_t sync_copies_file(io::Io& io, const std::string& directory);

class CopiesWriter {
 public:
  CopiesWriter(io::Io& io, std::string directory, const CopiesFile& found)
      : io_(io),
        directory_(std::move(directory)),
        counter_(found.counter),
        writes_b_(found.a_is_newer) {}
  CopiesWriter(const CopiesWriter&) = delete;
  CopiesWriter& operator=(const CopiesWriter&) = delete;

  /// Writes both files durably, in the background. They grow to have room for `reserved_bytes` of
  /// content. Precondition: !busy().
  void write(std::span<const std::byte> content, std::size_t reserved_bytes = 0);
  /// The same, but it blocks, and returns result().
  [[nodiscard]] std::int32_t write_now(std::span<const std::byte> content);

  [[nodiscard]] bool busy() const { return !task_.done(); }
  /// Returns 0 or -errno of the last write.
  [[nodiscard]] std::int32_t result() const { return result_; }

 private:
  io::FileTask write_both(std::vector<std::byte> bytes);

  io::Io& io_;
  std::string directory_;
  std::uint64_t counter_;
  bool writes_b_;           // the other file is whole, also after a failure
  bool has_names_ = false;  // both are durable in the directory
  std::int32_t result_ = 0;
  io::FileTask task_;
};

}  // namespace sluice::storage
