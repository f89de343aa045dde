// With which users a node starts. It applies them from its first connection on.
#pragma once

#include <expected>
#include <memory>
#include <string>

#include "engine/access/exposure.h"
#include "engine/catalogue/catalogue.h"
#include "engine/config.h"
#include "engine/io/io.h"

namespace sluice::access {
class NodeAccess;
struct Copy;
}  // namespace sluice::access

namespace sluice::shard {

struct AccessStart {
  std::shared_ptr<access::NodeAccess> node;
  std::shared_ptr<const access::Copy> stored;  // the file `access`
};

/// Blocks. A new cluster whose nodes have certificates begins secure: then `members` gets this
/// mark. `founds`: `members` is the list of Config::peers. Errors  one line for people.
[[nodiscard]] std::expected<AccessStart, std::string> start_access(io::Io& io, const Config& config,
                                                                   catalogue::Catalogue& members,
                                                                   bool founds,
                                                                   const access::Exposure& exposure,
                                                                   ShardId first_stream);

}  // namespace sluice::shard
