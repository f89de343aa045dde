#include "tools/commands/join.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <thread>
#include <utility>

#include "engine/join/join.h"
#include "tools/cli/errors.h"
#include "tools/client/members.h"
#include "wire/address.h"

namespace sluice::tools {
namespace {

/// A service can start before its name server, and a pod before the name of its seed.
std::vector<std::string> await_names(const Config& config, const std::vector<std::string>& seeds) {
  for (const std::string& seed : seeds) {
    if (!is_address(seed))
      throw UsageError(fmt::format("--join: \"{}\" is not of the form HOST:PORT", seed));
  }
  for (bool is_first = true;; is_first = false) {
    if (auto found = resolvable(seeds); !found.empty()) return found;
    if (is_first) {
      config.on_notice({Notice::Level::kWarning, "waiting",
                        fmt::format("waits until a name resolves: {}", fmt::join(seeds, ", "))});
    }
    if (config.start_stopped()) throw Failure("stopped while it joined");
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

}  // namespace

ClusterOptions cluster_of(const Config& config, std::vector<std::string> addresses,
                          std::uint32_t timeout_ms) {
  ClusterOptions cluster;
  cluster.timeout_ms = timeout_ms;
  cluster.cluster = std::move(addresses);
  cluster.cluster_id = config.cluster_name;
  cluster.login.tls_dir = config.tls_dir;
  cluster.from_operator = true;
  return cluster;
}

std::vector<std::string> resolvable(const std::vector<std::string>& addresses,
                                    std::uint64_t patience_ms) {
  const auto io = open_io({.submission_entries = 8, .completion_entries = 16});
  const auto endpoints = io->resolve_all(addresses, patience_ms * 1'000'000);
  std::vector<std::string> found;
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    if (endpoints[i]) found.push_back(addresses[i]);
  }
  return found;
}

void join(Config& config, const std::vector<std::string>& seeds, const std::string& address,
          const std::string& zone) {
  const auto ask = [&](const client::MembersOptions& request) {
    Link link(cluster_of(config, await_names(config, seeds), request.timeout_ms));
    return change_catalogue(link, admin::ask_members(link.cluster(), request));
  };
  const auto joined = joining::join(
      config, {.address = address, .ask = ask, .from_command_line = true, .zone = zone});
  if (joined) return;
  if (joined.error().code == Errc::kInvalidRequest) throw UsageError(joined.error().message);
  throw Failure(joined.error().message);
}

}  // namespace sluice::tools
