#include "tools/cli/version.h"

#include <fmt/chrono.h>
#include <sched.h>
#include <sys/utsname.h>

#include <ctime>

#include "tools/cli/commit_generated.h"

namespace sluice::tools {

BuildInfo build_info() { return {.version = SLUICE_VERSION, .commit = kCommit}; }

std::string build_text() {
  const BuildInfo build = build_info();
  return build.commit.empty() ? build.version : build.version + " " + build.commit;
}

MachineInfo machine_info() {
  utsname system{};
  if (::uname(&system) != 0) return {};
  cpu_set_t cores;
  CPU_ZERO(&cores);
  (void)::sched_getaffinity(0, sizeof cores, &cores);
  return {.host = system.nodename,
          .kernel = system.release,
          .cores = static_cast<unsigned>(CPU_COUNT(&cores))};
}

std::string date_now() { return fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr))); }

}  // namespace sluice::tools
