// Finds where the last entries of a log begin, for `read --last`.
#pragma once

#include <cstdint>

#include "tools/client/link.h"
#include "wire/ids.h"

namespace sluice::tools {

struct LastEntries {
  GroupId group{};
  Index end{};  // a committed index; later entries do not count
  std::uint64_t count = 0;
  bool counts_records = false;  // of atomic batches; otherwise such a batch is one entry
  NodeId node{};                // kNoNode: any node
};

/// Returns the index of the first of these entries, or 0 if the log has fewer. The cluster's own
/// entries do not count, so it reads backwards from the end. Throws Failure.
[[nodiscard]] Index first_of_last(Link& link, const LastEntries& wanted);

/// Returns the commit index that the leader has confirmed with a majority. Throws Failure.
[[nodiscard]] Index confirmed_end(Link& link, GroupId group);

}  // namespace sluice::tools
