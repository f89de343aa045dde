// Where a log begins for its readers while a node has evicted its first entries into the archive
// (README.md, "History"). The node cannot look at these entries, so it keeps what readers ask of a
// start.
#pragma once

#include <cstdint>

#include "wire/ids.h"

namespace sluice {

/// Logs store these bytes.
struct HistoryStart {
  Index first{};  // of a batch
  // Of the batch before it.
  Term prev_term{};
  std::uint64_t prev_checksum = 0;
  std::uint64_t count = 0;  // of the data entries before `first`
  // The last of them.
  Index data_index{};
  Term data_term{};
  // As in LastMissing. The sequence is kPlainEntries if that entry surely has no writer.
  Index missing_index{};
  Sequence missing_sequence{};

  bool operator==(const HistoryStart&) const = default;
};
static_assert(sizeof(HistoryStart) == 64);

}  // namespace sluice
