// Finds out whether a group of a stream has a voter beside this node. The stream may be damaged, so
// it looks at each readable record, and changes no file. Blocks; for `sluice salvage`.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/recover.h"

namespace sluice::group {

struct OtherVoter {
  GroupId group;
  NodeId node;
};

struct VoterSources {
  NodeId self;
  const catalogue::Catalogue& members;  // for the groups whose log names no voters
  std::vector<GroupId> groups;          // of this stream, with the deleted ones
  RecoverOptions how;
};

/// The newest readable configuration of each group counts, also one in a file that a cut has set
/// aside.
/// Errors  for people, one line: a file cannot be read.
[[nodiscard]] std::expected<std::optional<OtherVoter>, std::string> find_other_voter(
    io::Io& io, const std::string& directory, const segments::Options& options,
    const VoterSources& sources);

}  // namespace sluice::group
