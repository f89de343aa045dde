// For a node that goes on alone: takes the entries that a cut has set aside back into the stream
// (segments/leftovers.h). Blocks; for start-up.
//
// It only appends, and changes none of the files that were set aside. So after a crash it can run
// again, and goes on where it has stopped. Until then the mark keeps the node from starting.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "engine/group/recover.h"
#include "segments/leftovers.h"

namespace sluice::group {

struct TakenBack {
  struct Log {
    GroupId group;
    std::optional<segments::IndexRange> taken;
    segments::Continuation plan;  // without its batches
    bool has_state = false;       // the group has a state machine
  };

  std::string damage;     // for people; empty: the stream was not cut
  std::vector<Log> logs;  // those that have changed, or have lost entries
};

/// Cuts the stream first if it has damage of unknown content. With Holes::kAreSkipped, no-ops take
/// the indexes of lost entries, and the batches after them get new checksums.
/// Errors  for people, one line.
[[nodiscard]] std::expected<TakenBack, std::string> take_back(io::Io& io,
                                                              const std::string& directory,
                                                              const segments::Options& options,
                                                              RecoverOptions how,
                                                              segments::Holes holes);

}  // namespace sluice::group
