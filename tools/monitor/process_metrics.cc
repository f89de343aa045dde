#include "tools/monitor/process_metrics.h"

#include <fmt/format.h>
#include <unistd.h>

#include <fstream>

#include "tools/cli/usage.h"
#include "tools/cli/version.h"

namespace sluice::tools {

std::string single_metric(std::string_view name, std::string_view help, double value,
                          std::string_view labels) {
  return fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n{0}{3} {4}\n", name, help,
                     name.ends_with("_total") ? "counter" : "gauge", labels, value);
}

std::string process_metrics() {
  const BuildInfo build = build_info();
  double virtual_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> virtual_pages >> resident_pages;
  return single_metric(
             "sluice_build_info", "The version of the program.", 1,
             fmt::format(R"({{version="{}",revision="{}"}})", build.version, build.commit)) +
         single_metric("process_cpu_seconds_total", "Processor time, of user and system.",
                       static_cast<double>(process_cpu_ns(::getpid())) / 1e9) +
         single_metric("process_resident_memory_bytes", "Memory in use.",
                       resident_pages * ::getpagesize());
}

}  // namespace sluice::tools
