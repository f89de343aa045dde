// The directory of a backup. A part counts when the manifest names it, and never changes then. The
// manifest is replaced as a whole. So a crash leaves at most one part that the next run overwrites.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/backup/file.h"
#include "tools/backup/format.h"

namespace sluice::tools::backup {

/// Throws Failure, as everything here.
[[nodiscard]] Manifest read_manifest(const std::string& directory);

/// All records of a part were intact, but they are not those that the manifest names.
struct WrongPart : Failure {
  WrongPart(const std::string& text, std::size_t part) : Failure(text), position(part) {}
  std::size_t position;
};
/// Nothing more can be added to the backup.
struct StoreFailure : Failure {
  using Failure::Failure;
};

/// Positions in Manifest::parts.
struct PartRange {
  std::size_t begin = 0, end = 0;
  std::set<std::size_t> wrong{};  // they count as damage, and are not read
};
/// Gets each verified record. Its number is its offset in all parts together, plus 1.
using OnRecord = std::function<void(std::uint64_t number, const Record& record)>;
/// Gets a sentence about bytes that are skipped, between the records before and after them.
using OnDamage = std::function<void(const std::string& damage)>;
/// Goes on after damage, at the next intact record. Throws WrongPart at the end of such a part.
void read_records(const std::string& directory, const Manifest& manifest, const PartRange& parts,
                  const OnRecord& visit, const OnDamage& on_damage);
/// Returns Record::bytes of a record that read_records() has visited.
[[nodiscard]] Bytes read_content(const std::string& directory, const Manifest& manifest,
                                 std::uint64_t number);

/// Returns a sentence for each damage in the first `parts` parts. It calls `check` now and then.
[[nodiscard]] std::vector<std::string> find_damage(const std::string& directory,
                                                   const Manifest& manifest, std::size_t parts,
                                                   const std::function<void()>& check);
/// The same, but it looks only at the sizes of the files.
[[nodiscard]] std::vector<std::string> find_wrong_sizes(const std::string& directory,
                                                        const Manifest& manifest);
/// Returns a sentence if manifest.copy could not replace the manifest. It may be one step older.
[[nodiscard]] std::optional<std::string> find_damaged_copy(const std::string& directory);

struct PartOptions {
  std::uint64_t part_bytes = 256u << 20;
  bool packs = false;  // records are compressed
};

class StoreWriter {
 public:
  /// Creates the directory if it is missing, and locks it.
  StoreWriter(std::string directory, const PartOptions& options);

  /// Without a cluster in a new directory.
  [[nodiscard]] Manifest& manifest() { return manifest_; }
  void write_manifest();
  /// Precondition: manifest() describes the backup with this record, and with no later one.
  /// Throws StoreFailure.
  void add(const Record& record);
  /// Keeps the records so far, also if the run does not end.
  void close_part();
  /// Lets the next run begin. Nothing may be written afterwards.
  void unlock() { lock_.reset(); }
  [[nodiscard]] std::uint64_t added_bytes() const { return added_bytes_; }

 private:
  const std::string directory_;
  const PartOptions options_;
  std::optional<File> lock_, file_;
  Manifest manifest_;
  Manifest::Part part_;  // of file_
  std::uint64_t added_bytes_ = 0;
};

}  // namespace sluice::tools::backup
