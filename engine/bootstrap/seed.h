// A node that has no data yet, as it describes itself to `sluice init`.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace sluice::bootstrap {

struct Seed {
  std::string cluster_name;
  std::string address;  // its own
  std::vector<std::string> seeds;
  std::uint32_t groups = 0;
  std::uint64_t token = 0;  // new at each start
  std::string problem{};    // why it cannot bootstrap a cluster; empty if it can
  bool bootstraps = false;  // it has been told to
};

/// A seed, and the address at which it has answered.
struct SeedAt {
  std::string asked;
  Seed seed;
};

/// Returns why these nodes cannot form the cluster `name`, for people, or an empty string.
[[nodiscard]] std::string disagreement(std::span<const SeedAt> answers, const std::string& name);

}  // namespace sluice::bootstrap
