// The options with which a node names the archive of its cluster.
#pragma once

#include <memory>
#include <string>

#include "engine/config.h"
#include "tools/archive/node_archive.h"
#include "tools/cli/option_set.h"
#include "tools/objects/store_options.h"

namespace sluice::tools::archive {

class ArchiveOptions {
 public:
  void declare(OptionSet& options);
  /// Returns null without --archive. It touches no store yet. Throws UsageError.
  [[nodiscard]] std::shared_ptr<NodeArchive> open(const OptionSet& options,
                                                  const Config& config) const;

 private:
  std::string location_;
  objects::StoreOptions store_;
};

}  // namespace sluice::tools::archive
