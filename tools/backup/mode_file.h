// The file `mode` of a backup. It says how the cluster was protected at the last run, and has no
// secrets (README.md, "Files of a secure cluster").
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/backup/parts.h"
#include "wire/access_mark.h"

namespace sluice::tools::backup {

/// Call it just before the run of `time_ns` ends. Throws StoreFailure.
void record_mode(Store& store, const Manifest& manifest, std::uint64_t time_ns,
                 const AccessMark& mark);

struct RecordedMode {
  std::optional<AccessMark> mark{};
  bool is_current = false;  // false: a later run has recorded none, as those of version 0.2.0
  std::string damage{};     // a sentence
};
[[nodiscard]] RecordedMode read_mode(Store& store, const Manifest& manifest);

/// Returns the beginning of a sentence: "the old cluster was secure". Empty: it was open.
[[nodiscard]] std::string protection_text(const RecordedMode& mode, const Manifest& manifest);

}  // namespace sluice::tools::backup
