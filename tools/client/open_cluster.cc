#include "tools/client/open_cluster.h"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

#include "tools/cli/errors.h"

namespace sluice::tools {

std::unique_ptr<admin::Cluster> open_cluster(const ClusterOptions& options,
                                             const std::string& option, io::Io& io,
                                             client::Events* data_path) {
  auto opened = admin::Cluster::open({.client = client_options(options),
                                      .timeout_ms = options.timeout_ms,
                                      .io = &io,
                                      .data_path = data_path});
  if (!opened) throw UsageError(option + ": " + opened.error().message);
  if (!(*opened)->unresolved().empty())
    fmt::print(stderr, "{}: {}; the other nodes are used\n", option, (*opened)->unresolved());
  return std::move(*opened);
}

}  // namespace sluice::tools
