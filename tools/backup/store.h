// The directory of a backup. A part counts when the manifest names it, and never changes then. The
// manifest is replaced as a whole. So a crash leaves at most one part that the next run overwrites.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tools/backup/file.h"
#include "tools/backup/format.h"

namespace sluice::tools::backup {

/// Throws Failure, as everything here.
[[nodiscard]] Manifest read_manifest(const std::string& directory);

/// Gets each verified record with its number in the backup, from 1. False: no more are needed.
using OnRecord = std::function<bool(std::uint64_t number, const Record& record)>;
/// Reads the runs that have ended.
void read_records(const std::string& directory, const Manifest& manifest, const OnRecord& visit);

class StoreWriter {
 public:
  /// Creates the directory if it is missing, and locks it.
  StoreWriter(std::string directory, std::uint64_t part_bytes);

  /// Without a cluster in a new directory.
  [[nodiscard]] Manifest& manifest() { return manifest_; }
  void write_manifest();
  /// Precondition: manifest() describes the backup with this record, and with no later one.
  void add(const Record& record);
  /// Keeps the records so far, also if the run does not end.
  void close_part();
  [[nodiscard]] std::uint64_t added_bytes() const { return added_bytes_; }

 private:
  const std::string directory_;
  const std::uint64_t part_bytes_;
  std::optional<File> lock_, file_;
  Manifest manifest_;
  Manifest::Part part_;  // of file_
  std::uint64_t added_bytes_ = 0;
};

}  // namespace sluice::tools::backup
