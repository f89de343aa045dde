// For a node that goes on alone: takes the entries that a cut has set aside back into the stream
// (segments/leftovers.h). Blocks; for start-up.
//
// It only appends, and changes none of the files that were set aside. So after a crash it can run
// again, and goes on where it has stopped. Until then the mark keeps the node from starting.
#pragma once

#include <expected>
#include <functional>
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
    bool is_counted = false;      // see data_counts.h
  };

  struct LeftOut {
    GroupId group;
    segments::IndexRange range;
  };

  std::string damage;     // for people; empty: the stream was not cut
  std::vector<Log> logs;  // those that have changed, or have lost entries
  /// With Holes::kAreSkipped, if the stream is not cut any more: entries that only the files of an
  /// earlier cut have. They cannot return, because new entries have their indexes.
  std::vector<LeftOut> left_out;
  std::uint64_t needed_bytes = 0;  // free space on the disk for the copy
};

/// Cuts the stream first if it has damage of unknown content. With Holes::kAreSkipped, no-ops take
/// the indexes of lost entries, and the batches after them get new checksums. The stream of the
/// only voter is not cut without that.
///
/// `on_plan` gets the report before the logs change: a second run would not find again what this
/// one drops. If it returns false, they stay as they are.
/// Errors  for people, one line.
[[nodiscard]] std::expected<TakenBack, std::string> take_back(
    io::Io& io, const std::string& directory, const segments::Options& options, RecoverOptions how,
    segments::Holes holes, const std::function<bool(const TakenBack&)>& on_plan = {});

/// For a node that accepts a loss: no leader will prove that its held segments (StreamEnd::held_to)
/// may go. So it copies those with entries that the logs lack to *.cut.
/// Returns what is wrong, in one line for people, or nothing.
[[nodiscard]] std::string keep_held_segments(io::Io& io, const std::string& directory,
                                             const segments::Options& options,
                                             const Recovered& kept,
                                             const std::function<bool()>& stopped = {});

}  // namespace sluice::group
