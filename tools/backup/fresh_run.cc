#include "tools/backup/fresh_run.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/backup/exact_moment.h"
#include "tools/backup/survey.h"
#include "tools/cli/usage.h"

namespace sluice::tools::backup {

bool await_fresh_run(Store& store, Endpoint& at, std::uint64_t patience_ns, Manifest& manifest) {
  const ClusterSettings settings = bare_survey(at).settings;
  const auto own = settings.find(ClusterSetting::kArchive);
  if (own == settings.end() || own->second != manifest.archive) return true;
  fmt::print(stderr, "waiting for the newest entries: the archive ends at {}\n",
             exact_moment_text(manifest.time_ns));
  // Each look reads the whole manifest, which lists every log.
  constexpr std::uint64_t kLookNsMax = 2'500'000'000;
  const std::uint64_t look_ns = std::min(archive_every_ns(settings) / 4, kLookNsMax);
  // The first run may have begun before the call. Counting needs no clocks that agree.
  for (int runs = 0; runs < 2; ++runs) {
    const std::uint64_t end_ns = monotonic_ns() + archive_every_ns(settings) + patience_ns;
    for (const std::uint64_t before_ns = manifest.time_ns; manifest.time_ns == before_ns;) {
      if (monotonic_ns() >= end_ns) return false;
      at.pause(look_ns);
      manifest = read_manifest(store);
    }
  }
  return true;
}

}  // namespace sluice::tools::backup
