#include "tools/commands/seeds.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <set>
#include <stdexcept>
#include <thread>

#include "engine/bootstrap/seed_port.h"
#include "engine/storage/directory_survey.h"
#include "engine/tls/context.h"
#include "tools/cli/errors.h"
#include "tools/client/members.h"
#include "tools/commands/address_change.h"
#include "tools/commands/join.h"
#include "tools/node/directory.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kTurnNs = 50'000'000;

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

void open_port(bootstrap::SeedPort& port, io::Io& io, const std::string& listen) {
  const auto endpoint = io.resolve(listen);
  if (!endpoint)
    throw Failure(fmt::format("cannot resolve the address to listen on, '{}'", listen));
  // The kernel closes the socket of a killed process a moment after its end.
  constexpr int kTriesMax = 60;
  int error = port.listen(*endpoint);
  for (int i = 0; i < kTriesMax && error == EADDRINUSE; ++i) {
    port.serve(kTurnNs);
    error = port.listen(*endpoint);
  }
  if (error == 0) return;
  throw Failure(
      fmt::format("cannot listen on {}: {}; name another --listen address, or stop who "
                  "uses it",
                  listen, std::strerror(error)));
}

Found wait_at_port(const Config& config, const std::vector<std::string>& seeds,
                   const std::string& address) {
  const auto io = open_io();
  std::shared_ptr<tls::Context> certificates;
  if (!config.tls_dir.empty()) {
    const auto opened = tls::Context::open(config.tls_dir);
    if (!opened) throw Failure(opened.error());
    certificates = *opened;
  }
  bootstrap::Seed seed{config.cluster_name, address, seeds, std::max(config.groups, 1u)};
  if (!config.cluster_identity.empty()) seed.problem = "it has --cluster-identity";
  bootstrap::SeedPort port(*io, seed, certificates.get());
  open_port(port, *io, config.listen);
  config.on_notice(
      {Notice::Level::kInfo, "waiting",
       fmt::format("{} has no data, and waits until a seed is in a running cluster. To "
                   "form a new one, run 'sluice init' once",
                   address)});

  std::vector<std::string> others = seeds;
  std::erase(others, address);
  std::atomic<bool> is_found = false;
  const std::jthread search([&](const std::stop_token& stop) {
    constexpr std::size_t kRefusalsMax = 16;
    std::set<std::string> told{""};
    std::string refusal;
    while (!stop.stop_requested() && !(is_found = has_cluster(config, others, refusal))) {
      if (told.size() < kRefusalsMax && told.insert(refusal).second)
        config.on_notice({Notice::Level::kWarning, "waiting", "cannot use a seed" + refusal});
      if (certificates) (void)certificates->refresh();
      std::this_thread::sleep_for(std::chrono::milliseconds(250));
    }
  });
  while (!is_found && !port.bootstraps()) {
    if (config.start_stopped()) return Found::kNothing;
    port.serve(kTurnNs);
  }
  return port.bootstraps() ? Found::kInit : Found::kCluster;
}

void make_founder(Config& config, const std::vector<std::string>& seeds,
                  const std::string& address) {
  if (std::ranges::count(config.given_settings, ClusterSetting::kAutoMembership) == 0)
    config.auto_membership = seeds.size() < 5 ? 3 : 5;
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
