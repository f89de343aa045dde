// Finds the data directories of a node, and checks that they belong together. It changes nothing.
//
//   FIRST/directory-1 -> /mnt/b              one link for each extra directory
//   FIRST/shard-1 -> directory-1/shard-1     one link for each stream that lives there
//   /mnt/b/LOCK, directory.a, directory.b, shard-1/
//
// All other files stay in the first directory (identity.h). So a program that knows only the first
// directory finds every file.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "engine/storage/directory_record.h"

namespace sluice::storage {

/// All paths are absolute.
struct DirectorySurvey {
  std::optional<DirectoryRecord> record;  // of the first directory
  std::vector<std::string> paths;         // by number: the first directory and those of its record
  std::vector<std::string> added;         // given, but not part of the node yet
  std::vector<std::string> old_copies;    // those of `paths` that only `accepts_old` lets pass
};

/// `given`: Config::extra_data_dirs. A directory is recognised by its record, so it may have a new
/// path, unless another directory of the node was there. Blocks.
/// Errors  one line for people that names the directory: it is missing, empty, exchanged, of
///         another node, given twice, or an old copy. `accepts_old` is only for extra
///         directories: old manifests in the first one would discard the others' newer segments.
[[nodiscard]] std::expected<DirectorySurvey, std::string> survey_directories(
    const std::string& data_dir, const std::vector<std::string>& given, bool accepts_old);

/// Returns "directory-1", the name of the link to that extra directory.
[[nodiscard]] std::string directory_link_name(std::uint32_t number);

/// Returns `data_dir` and the targets of its links, by number, without any check.
[[nodiscard]] std::vector<std::string> linked_directories(const std::string& data_dir);

}  // namespace sluice::storage
