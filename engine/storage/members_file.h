// The file `members` of a data directory: the members of the cluster as this node heard of them
// last, and how many groups it has. A node needs them to find the others when it starts. What
// counts is what the groups' logs say; an old file only names an address that somebody left.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/io/io.h"
#include "engine/storage/file_replacer.h"

namespace sluice::storage {

struct MembersFile {
  std::uint32_t groups = 0;
  std::vector<std::byte> catalogue;  // catalogue::encode()
};

/// From the content of the file. nullopt: it is damaged.
[[nodiscard]] std::optional<MembersFile> decode_members(std::span<const std::byte> bytes);

/// Blocks. nullopt: there is none, as in a new directory and in one of Sluice 0.1.
/// Errors  one line for people.
[[nodiscard]] std::expected<std::optional<MembersFile>, std::string> read_members(
    io::Io& io, const std::string& data_dir);

/// Writes it durably, in the background.
class MembersWriter {
 public:
  /// `on_done` hears 0 or -errno of each write().
  MembersWriter(io::Io& io, std::string data_dir, std::function<void(std::int32_t)> on_done)
      : file_(io, std::move(data_dir), std::move(on_done)) {}

  /// Precondition: !busy().
  void write(std::uint32_t groups, std::span<const std::byte> catalogue);
  [[nodiscard]] bool busy() const { return file_.busy(); }

 private:
  FileReplacer file_;
};

}  // namespace sluice::storage
