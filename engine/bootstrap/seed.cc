#include "engine/bootstrap/seed.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace sluice::bootstrap {

std::string disagreement(std::span<const SeedAt> answers, const std::string& name) {
  for (const auto& [asked, seed] : answers) {
    const SeedAt& first = answers.front();
    if (!seed.problem.empty()) return fmt::format("{} refuses: {}", asked, seed.problem);
    if (seed.cluster_name != name)
      return fmt::format("{} has --cluster-id {}, not {}", asked, seed.cluster_name, name);
    if (seed.seeds != first.seed.seeds) {
      return fmt::format(
          "{} has the seeds {}, and {} has {}: give all nodes the same list in --seeds or --peer, "
          "in the same order",
          first.asked, fmt::join(first.seed.seeds, ","), asked, fmt::join(seed.seeds, ","));
    }
    if (seed.address != asked) {
      return fmt::format(
          "the seed {} has the address {}: give it --address {}, or with --peer "
          "its own --node-id",
          asked, seed.address, asked);
    }
    if (seed.groups != first.seed.groups) {
      return fmt::format("{} has --groups {}, and {} has {}: give all nodes the same", first.asked,
                         first.seed.groups, asked, seed.groups);
    }
  }
  return {};
}

}  // namespace sluice::bootstrap
