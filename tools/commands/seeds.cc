#include "tools/commands/seeds.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <set>
#include <stdexcept>
#include <thread>

#include "engine/access/exposure.h"
#include "engine/bootstrap/seed_port.h"
#include "engine/storage/directory_survey.h"
#include "tools/cli/errors.h"
#include "tools/client/members.h"
#include "tools/commands/address_change.h"
#include "tools/commands/join.h"
#include "tools/node/directory.h"

namespace sluice::tools {
namespace {

enum class Found : std::uint8_t { kNothing, kCluster, kInit };

/// Only a cluster with a leader of group 0 can take a new node. `refusal` gets the reason if a seed
/// refuses this node.
bool has_cluster(const Config& config, const std::vector<std::string>& seeds,
                 std::string& refusal) try {
  const ClusterOptions cluster = cluster_of(config, resolvable(seeds));
  if (cluster.cluster.empty()) return false;
  Link link(cluster);
  const AllNodes all = ask_all_nodes(link);
  if (!all.refusal.contains(bootstrap::kWaitingText)) refusal = all.refusal;
  return std::ranges::any_of(all.nodes, [](const client::NodeStatus& node) {
    return node.reachable && node.takes_part && !node.groups.empty() &&
           node.groups.front().leader != kNoNode;
  });
} catch (const std::runtime_error& error) {
  refusal = fmt::format(" ({})", error.what());
  return false;
}

/// Asks the other seeds until one of them is in a running cluster.
void search_cluster(const Config& config, const std::vector<std::string>& others,
                    const std::stop_token& stop, std::atomic<bool>& is_found) {
  constexpr std::size_t kRefusalsMax = 16;
  std::set<std::string> told{""};
  std::string refusal;
  while (!stop.stop_requested() && !(is_found = has_cluster(config, others, refusal))) {
    if (told.size() < kRefusalsMax && told.insert(refusal).second)
      config.on_notice({Notice::Level::kWarning, "waiting", "cannot use a seed" + refusal});
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

Found wait_at_port(const Config& config, const std::vector<std::string>& seeds,
                   const std::string& address) {
  const auto io = open_io();
  const auto exposure = access::exposure_of(*io, config);
  if (!exposure) throw Failure(exposure.error());
  if (auto why = exposure->problem_of_new_node(); !why.empty()) throw Failure(why);
  bootstrap::Seed seed{config.cluster_name, address, seeds, std::max(config.groups, 1u)};
  if (!config.cluster_identity.empty()) seed.problem = "it has --cluster-identity";

  std::vector<std::string> others = seeds;
  std::erase(others, address);
  std::atomic<bool> is_found = false;
  std::jthread search;
  const auto on_waiting = [&] {
    config.on_notice(
        {Notice::Level::kInfo, "waiting",
         fmt::format("{} has no data, and waits until a seed is in a running cluster. To "
                     "form a new one, run 'sluice init' once",
                     address)});
    search = std::jthread(
        [&](const std::stop_token& stop) { search_cluster(config, others, stop, is_found); });
  };
  const auto gives_up = [&] { return is_found || config.start_stopped(); };
  const auto is_told =
      bootstrap::await_init(*io, seed, {config.listen, config.tls_dir, on_waiting, gives_up});
  if (!is_told) throw Failure(is_told.error());
  if (*is_told) return Found::kInit;
  return config.start_stopped() ? Found::kNothing : Found::kCluster;
}

void make_founder(Config& config, const std::vector<std::string>& seeds,
                  const std::string& address) {
  // A restored cluster keeps the setting of the old one.
  std::error_code unknown;
  if (std::ranges::count(config.given_settings, ClusterSetting::kAutoMembership) == 0 &&
      !std::filesystem::exists(config.data_dir + "/restored", unknown))
    config.auto_membership = seeds.size() < 5 ? 3 : 5;
  config.bootstrap = true;
  config.node_id = kNoNode;
  for (const std::string& seed : seeds) {
    config.peers.push_back({NodeId(static_cast<std::uint32_t>(config.peers.size() + 1)), seed});
    if (seed == address) config.node_id = config.peers.back().node;
  }
  if (config.node_id != kNoNode) return;
  throw Failure(
      fmt::format("{} was made to bootstrap a cluster, but its address {} is not among "
                  "--seeds",
                  config.data_dir, address));
}

}  // namespace

bool find_cluster(Config& config, const std::vector<std::string>& seeds, const std::string& address,
                  const std::string& zone) {
  // A further directory may have the data that the first one lacks.
  const auto survey =
      storage::survey_directories(config.data_dir, config.extra_data_dirs, config.accept_data_loss);
  if (!survey) throw Failure(survey.error());
  const DirectoryState directory = look_into_directory(config.data_dir);
  if (directory.has_members) {
    check_old_address(config, directory, address);
    return true;
  }
  Found found = directory.is_founder ? Found::kInit : Found::kCluster;
  if (directory.node == kNoNode) found = wait_at_port(config, seeds, address);
  if (found == Found::kInit) make_founder(config, seeds, address);
  if (found == Found::kCluster) join(config, seeds, address, zone);
  return found != Found::kNothing;
}

}  // namespace sluice::tools
