// The directory of a backup. A part counts when the manifest names it, and never changes then. The
// manifest is replaced as a whole. So a crash leaves only parts that it does not name. The next
// run overwrites them, or the next expiry deletes them.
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

/// No expiry deletes a part while the result or a copy of it lives: it holds a shared lock on the
/// directory. Throws Failure, as everything here.
[[nodiscard]] Manifest read_manifest(const std::string& directory);

/// All records of a part were intact, but they are not those that the manifest names.
struct WrongPart : Failure {
  WrongPart(const std::string& text, std::size_t part) : Failure(text), position(part) {}
  std::size_t position;
};
/// Nothing more can be added to the backup for now.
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

/// Returns the time of the run that ends with this part, if one does. It reads little of the part.
[[nodiscard]] std::optional<std::uint64_t> read_run_end(const std::string& directory,
                                                        const Manifest::Part& part);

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

/// Writes a part that no manifest names yet.
class PartWriter {
 public:
  /// It takes the next file number of `manifest`, which outlives it.
  PartWriter(const std::string& directory, Manifest& manifest, bool packs);

  /// Returns the number of bytes that the part has gained.
  std::uint64_t add(const Record& record);
  [[nodiscard]] std::uint64_t size_bytes() const { return part_.size_bytes; }
  /// Makes the part durable, reads it back, and appends it to the parts of the manifest in memory.
  void finish();

 private:
  void write();

  const std::string directory_;
  Manifest& manifest_;
  const bool packs_;
  Manifest::Part part_;
  const File file_;
  Bytes unwritten_;  // the end of the part: small records share a write
};

class StoreWriter {
 public:
  /// Creates the directory if it is missing, and locks it.
  StoreWriter(std::string directory, const PartOptions& options);

  /// Without a cluster in a new directory.
  [[nodiscard]] Manifest& manifest() { return manifest_; }
  /// It throws StoreFailure, as do add() and close_part().
  void write_manifest();
  /// Precondition: manifest() describes the backup with this record, and with no later one.
  /// A kEnd also stores Manifest::torn and Manifest::is_checked for its run.
  void add(const Record& record);
  /// Keeps the records so far, also if the run does not end.
  void close_part();
  /// Deletes the parts that neither manifest on disk names. Returns false if a reader prevents it.
  bool delete_unnamed_parts() const;
  /// Lets the next run begin. Nothing may be written afterwards.
  void unlock() { lock_.reset(); }
  [[nodiscard]] std::uint64_t added_bytes() const { return added_bytes_; }
  [[nodiscard]] const std::string& directory() const { return directory_; }
  [[nodiscard]] const PartOptions& options() const { return options_; }

 private:
  /// Writes the marks of the torn groups. Returns `end` with their number.
  [[nodiscard]] Record add_verdict(Record end);

  const std::string directory_;
  const PartOptions options_;
  std::optional<File> lock_;
  Manifest manifest_;
  std::optional<PartWriter> part_;
  std::uint64_t added_bytes_ = 0;
};

}  // namespace sluice::tools::backup
