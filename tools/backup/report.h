// What `sluice backup` prints, for people and as JSON (README.md, "JSON").
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/backup/expiry.h"
#include "tools/backup/format.h"
#include "tools/backup/history.h"

namespace sluice::tools::backup {

/// A run that has ended.
struct RunReport {
  Manifest manifest;
  std::uint64_t entries = 0, added_bytes = 0;
  std::size_t old_parts = 0, old_parts_read = 0;  // of the others it has checked only the sizes
  std::map<GroupId, std::string> failed;          // with the reason
  std::vector<std::string> damage;
  Expired expired;
  std::vector<std::string> errors;  // with any of these the exit status is 1

  /// Returns a sentence if the run has found a gap, and one if it is torn. With any of these, and
  /// no error, the exit status is 3.
  [[nodiscard]] std::vector<std::string> shortfalls() const;
};

/// Work on a directory, without a cluster.
struct DirectoryReport {
  Manifest manifest;
  bool is_verified = false;  // all files were read
  std::vector<std::string> damage;
  std::optional<Expired> expired;
  std::vector<std::string> errors;
};

/// Returns the number of gaps that have cost entries.
[[nodiscard]] std::size_t count_losses(const std::vector<Gap>& gaps);

/// Results go to stdout, and the details of failures to stderr. The caller prints the errors.
void print_run(const RunReport& run, bool json);
void print_directory(const DirectoryReport& directory, bool json);
void print_history(const Manifest& manifest, const History& history,
                   const std::vector<std::string>& errors, bool json);

}  // namespace sluice::tools::backup
