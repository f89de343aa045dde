// The limits that control groups set for a process, in version 1 or 2 (cgroups(7)).
#pragma once

#include <optional>
#include <string>

namespace sluice {

/// Each is the lowest of the process's group and the groups above it. Empty: no limit.
struct CgroupLimits {
  std::optional<double> memory_bytes;
  std::optional<double> cores;  // processor time for each second
  std::optional<double> tasks;
};

/// `membership` is the text of /proc/PID/cgroup. `root` is where the groups are mounted.
[[nodiscard]] CgroupLimits cgroup_limits(const std::string& membership,
                                         const std::string& root = "/sys/fs/cgroup");
/// Those of this process.
[[nodiscard]] CgroupLimits own_cgroup_limits();

}  // namespace sluice
