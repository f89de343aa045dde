#include "engine/node/cgroup.h"

#include <filesystem>
#include <fstream>
#include <sstream>

namespace sluice {
namespace {

namespace fs = std::filesystem;

/// Empty if the file is missing or says "no limit": by "max", by -1, or by a number near 2^63.
std::optional<double> limit_in(const fs::path& path, int field = 0) {
  std::ifstream file(path);
  double value = 0;
  for (int i = 0; i <= field; ++i) file >> value;
  if (!file || value <= 0 || value > 1e18) return {};
  return value;
}

void lower_to(std::optional<double>& limit, std::optional<double> value,
              std::optional<double> per = 1) {
  if (value && per && (!limit || *value / *per < *limit)) limit = *value / *per;
}

void add_limits_of(const fs::path& group, CgroupLimits& limits) {
  for (const char* name : {"memory.max", "memory.high", "memory.limit_in_bytes"}) {
    lower_to(limits.memory_bytes, limit_in(group / name));
  }
  lower_to(limits.cores, limit_in(group / "cpu.max"), limit_in(group / "cpu.max", 1));
  lower_to(limits.cores, limit_in(group / "cpu.cfs_quota_us"),
           limit_in(group / "cpu.cfs_period_us"));
  lower_to(limits.tasks, limit_in(group / "pids.max"));
}

}  // namespace

CgroupLimits cgroup_limits(const std::string& membership, const std::string& root) {
  CgroupLimits limits;
  // "0::/system.slice/sluice.service", or "4:cpu,cpuacct:/system.slice" in version 1
  std::istringstream lines(membership);
  std::string id, controllers, path;
  while (std::getline(lines, id, ':') && std::getline(lines, controllers, ':') &&
         std::getline(lines, path)) {
    fs::path group = fs::path(root) / controllers;
    add_limits_of(group, limits);  // a container sees its own group here
    for (const fs::path& step : fs::path(path).relative_path())
      add_limits_of(group /= step, limits);
  }
  return limits;
}

CgroupLimits own_cgroup_limits() {
  std::ostringstream membership;
  membership << std::ifstream("/proc/self/cgroup").rdbuf();
  return cgroup_limits(membership.str());
}

}  // namespace sluice
