// Reads the manifest and the parts of a backup. Everything here throws Failure. An outage of the
// store is a StoreFailure, and never counts as damage.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/backup/format.h"
#include "tools/objects/store.h"

namespace sluice::tools::backup {

using objects::Store;
using objects::StoreFailure;

/// In a directory, no expiry deletes a part while the result or a copy of it lives.
[[nodiscard]] Manifest read_manifest(Store& store);
/// Returns nothing if manifest.copy could not replace the manifest. It may be one step older.
[[nodiscard]] std::optional<Manifest> read_manifest_copy(Store& store);

/// All records of a part were intact, but they are not those that the manifest names.
struct WrongPart : Failure {
  WrongPart(const std::string& text, std::size_t part) : Failure(text), position(part) {}
  std::size_t position;
};

/// Positions in Manifest::parts.
struct PartRange {
  std::size_t begin = 0, end = 0;
  std::set<std::size_t> wrong{};  // they count as damage, and are not read
  std::set<GroupId> only{};       // their records, and the ends of runs; empty: all
  std::set<std::size_t> some{};   // the others have no wanted record; empty: all may
};
/// Gets each verified record. Its number is its offset in all parts together, plus 1.
using OnRecord = std::function<void(std::uint64_t number, const Record& record)>;
/// Gets a sentence about bytes that are skipped, between the records before and after them.
using OnDamage = std::function<void(const std::string& damage)>;
/// Goes on after damage, at the next intact record. Throws WrongPart at the end of such a part.
void read_records(Store& store, const Manifest& manifest, const PartRange& parts,
                  const OnRecord& visit, const OnDamage& on_damage);
/// Visits records again that read_records() has visited. Their numbers rise.
void read_again(Store& store, const Manifest& manifest, std::span<const std::uint64_t> numbers,
                const OnRecord& visit);

/// Returns the time of the run that ends with this part; 0: none does.
[[nodiscard]] std::uint64_t read_run_end(Store& store, const Manifest::Part& part);

/// Returns a sentence for each damage in these parts. `progress` gets the bytes that are done.
[[nodiscard]] std::vector<std::string> find_damage_in(
    Store& store, std::span<const Manifest::Part> parts,
    const std::function<void(std::uint64_t)>& progress);
/// The same for the first `parts` parts, with a progress bar. It calls `check` now and then.
[[nodiscard]] std::vector<std::string> find_damage(Store& store, const Manifest& manifest,
                                                   std::size_t parts,
                                                   const std::function<void()>& check);
/// The same, but it looks only at the sizes of the files.
[[nodiscard]] std::vector<std::string> find_wrong_sizes(Store& store, const Manifest& manifest);
/// Returns a sentence if read_manifest_copy() returns nothing.
[[nodiscard]] std::optional<std::string> find_damaged_copy(Store& store);

}  // namespace sluice::tools::backup
