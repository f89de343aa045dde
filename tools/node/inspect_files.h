// Checks the files of a data directory that belong to the whole node, as a start reads them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/io/io.h"
#include "engine/storage/identity.h"
#include "wire/access_mark.h"

namespace sluice::tools {

struct NodeFiles {
  std::vector<std::string> damage;  // with each of them the node does not start, or cannot serve
  std::vector<std::string> notes;   // a start deals with them
  std::optional<catalogue::Catalogue> members;  // nothing: the file is missing or damaged
  std::uint32_t groups = 0;                     // that it names
  AccessMark access;                            // the newest that the files have
  std::uint64_t cluster_identity = 0;           // 0: not known
  bool is_barred = false;                       // as a founder of a second cluster
  bool is_declared_lost = false;                // by `sluice recover --lost`
  bool is_unfounded = false;                    // made to found a cluster, which has not begun
  std::vector<std::string> doubts;  // from the file admission; the node starts. They are notes, too
};

/// Takes no lock and changes nothing. A node replaces these files atomically, so it may be running.
/// `extra_data_dirs`: as in Config.
[[nodiscard]] NodeFiles check_node_files(io::Io& io, const std::string& data_dir,
                                         const storage::DirectoryIdentity& identity,
                                         const std::vector<std::string>& extra_data_dirs = {});

}  // namespace sluice::tools
