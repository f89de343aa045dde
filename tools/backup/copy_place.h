// Finds where a copy goes on. It needs no file: the last copied batch says which one of the source
// it is. A batch with a producer is known by its producer, sequence and time. A batch without one
// has no use for its sequence, so its copy has the index of the source there.
#pragma once

#include <optional>

#include "tools/backup/remote.h"

namespace sluice::tools::backup {

struct LogAt {
  Remote& cluster;
  GroupId group;
};

[[nodiscard]] inline Sequence sequence_of_copy(BatchView original) {
  return original.producer() != kNoProducer ? original.first_sequence()
                                            : Sequence(original.first_index().value());
}

/// Returns the first index of the source that the target, up to `target_end`, does not have; 0 if
/// it has no entries. Empty: the two logs do not tell.
[[nodiscard]] std::optional<Index> find_next_to_copy(LogAt source, LogAt target,
                                                     const client::LogEndOutcome& target_end);

[[nodiscard]] bool is_copy_of(BatchView copy, BatchView original);

/// The last trimmed entry with data.
[[nodiscard]] Index last_trimmed_data(const Remote::Piece& trimmed);

}  // namespace sluice::tools::backup
