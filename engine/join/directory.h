// What the data directory of a stopped node says of its cluster, for decisions before the start.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "engine/config.h"
#include "wire/ids.h"

namespace sluice::joining {

struct DirectoryState {
  NodeId node;  // whose directory it is; kNoNode: no node was begun there
  std::uint32_t shards = 0;
  bool has_members = false;  // it knows its cluster
  std::uint32_t groups = 0;  // of that cluster, as far as this node has heard
  bool is_founder = false;   // it was made to found a cluster, and has not stored the members yet
  std::vector<PeerAddress> members{};  // that were not removed, with this node
};

/// Changes nothing. An error is one line of text.
[[nodiscard]] std::expected<DirectoryState, std::string> look_into_directory(
    const std::string& data_dir);

}  // namespace sluice::joining
