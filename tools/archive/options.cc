#include "tools/archive/options.h"

#include <functional>
#include <utility>

#include "tools/cli/errors.h"

namespace sluice::tools::archive {

void ArchiveOptions::declare(OptionSet& options) {
  options.text("archive", location_, "URL",
               "the nodes archive all logs in s3://BUCKET/PREFIX. Give each node the same "
               "(default: no archive)");
  store_.declare(options);
}

std::shared_ptr<NodeArchive> ArchiveOptions::open(const OptionSet& options,
                                                  const Config& config) const {
  if (location_.empty()) {
    options.refuse_unused({"archive-key-file", "s3-endpoint", "s3-region", "s3-credentials-file",
                           "s3-instance-role", "s3-ca-file", "s3-timeout"},
                          "without --archive");
    return nullptr;
  }
  if (!location_.starts_with("s3://"))
    throw UsageError("--archive: all nodes must reach it, so write s3://BUCKET/PREFIX");
  if (!config.tls_dir.empty() && !store_.has_decided_on_key())
    throw UsageError(
        "the archive of a secure cluster needs --archive-key-file: a file with the output of "
        "'openssl rand -hex 32', or none to store it without encryption");
  return std::make_shared<NodeArchive>(
      [&](std::function<bool()> is_stopped) {
        return store_.open(location_, options, std::move(is_stopped));
      },
      store_.has_decided_on_key());
}

}  // namespace sluice::tools::archive
