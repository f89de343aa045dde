// `sluice read --consumer`: prints a log from the offset of a name on.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tools/cli/output_writer.h"
#include "tools/client/cluster_options.h"

namespace sluice::tools {

struct NamedRead {
  std::string name;
  GroupId group;
  std::optional<GroupId> offsets_group;
  std::uint64_t count = 0;  // of entries, at most; from 1
  bool follow = false;
  std::function<void(OutputWriter&, const client::Entry&)> print;
};

/// Commits the entries after standard output has taken them. Throws Failure or UsageError.
void read_as_consumer(const ClusterOptions& cluster, const NamedRead& read);

}  // namespace sluice::tools
