// The client for the addresses that an option of a command names.
#pragma once

#include <memory>
#include <string>

#include "engine/admin/cluster.h"
#include "tools/client/cluster_options.h"

namespace sluice::tools {

/// `option` names the addresses in messages. Throws UsageError.
[[nodiscard]] std::unique_ptr<admin::Cluster> open_cluster(const ClusterOptions& options,
                                                           const std::string& option, io::Io& io,
                                                           client::Events* data_path = nullptr);

}  // namespace sluice::tools
