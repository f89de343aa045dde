#include "tools/commands/join.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <string_view>
#include <thread>

#include "engine/io/make_io.h"
#include "tools/cli/errors.h"
#include "tools/client/members.h"
#include "tools/node/directory.h"

namespace sluice::tools {
namespace {

using std::chrono::milliseconds;

constexpr int kTriesMax = 50;
constexpr milliseconds kJoinPause{100};
/// The kernel closes the socket of a killed process a moment after its end.
constexpr int kListenTriesMax = 30;

void check_address(const std::string& address) {
  const bool is_anywhere =
      address.starts_with("0.0.0.0:") || address.starts_with("[::]:") || address.ends_with(":0");
  if (is_anywhere)
    throw UsageError(fmt::format(
        "other nodes cannot reach this one at {}: name its address with --address", address));
}

/// A node that could not start would have taken the place of one that runs.
void check_listen(const std::string& listen) {
  int error = 0;
  auto io = io::make_io({.submission_entries = 8, .completion_entries = 16}, error);
  if (!io) throw Failure(io::explain_io_error(error));
  const auto endpoint = (*io)->resolve(listen);
  if (!endpoint) return;  // the start says what is wrong with it
  auto listener = (*io)->listen(*endpoint, error);
  for (int i = 0; i < kListenTriesMax && !listener && error == EADDRINUSE; ++i) {
    std::this_thread::sleep_for(kJoinPause);
    listener = (*io)->listen(*endpoint, error);
  }
  if (!listener)
    throw Failure(fmt::format(
        "cannot listen on {}: {}; this node did not join. Name another --listen address, or stop "
        "who uses it",
        listen, std::strerror(error)));
  (*io)->close(*listener);
}

/// Puts `value` in the place of what the command line asked for, and says so.
void take_over(const Config& config, std::uint32_t& asked, std::uint32_t value,
               std::string_view option, std::string_view what, std::string_view advice = {}) {
  if (asked != 0 && asked != value && config.on_notice) {
    config.on_notice({Notice::Level::kWarning, "options",
                      fmt::format("{} {} is not used: with --join {} {}{}", option, asked, what,
                                  value, advice)});
  }
  asked = value;
}

void take_identity(Config& config, NodeId node) {
  std::uint32_t number = config.node_id.value();
  take_over(config, number, node.value(), "--node-id",
            "the cluster numbers its nodes, and this is");
  config.node_id = NodeId(number);
}

/// 0.1.1 ignored --shards only until the directory knew its cluster. It refused later starts with
/// another number, so the option may count there.
void take_shards(Config& config, std::uint32_t shards) {
  take_over(config, config.shards, shards, "--shards",
            "a node has as many threads as the others, which have",
            ". Leave it out, or a later start copies the logs for that number, if it is enough for "
            "the groups and the cluster waits for no 'sluice upgrade'");
}

/// `members.groups` includes the deleted ones, so it cannot tell whether fewer threads are enough.
bool may_have_own_shards(const Config& config, const client::MembersOutcome& members) {
  return members.shards_may_differ &&
         (config.shards >= members.shards ||
          groups_problem(members.groups, std::max(config.shards, 1u)).empty());
}

}  // namespace

void join(Config& config, const std::vector<std::string>& seeds, const std::string& address) {
  const DirectoryState begun = look_into_directory(config.data_dir);  // by a start that was killed
  if (begun.node != kNoNode && !begun.shards_may_change) take_shards(config, begun.shards);
  if (begun.has_members) return take_identity(config, begun.node);
  ClusterOptions cluster;
  cluster.cluster = seeds;
  cluster.cluster_id = config.cluster_name;
  cluster.login.tls_dir = config.tls_dir;
  cluster.from_operator = true;
  client::MembersOptions options{.timeout_ms = 30'000};
  if (begun.node == kNoNode) {
    check_address(address);
    check_listen(config.listen);
    options.change = client::MembersOptions::Change::kJoin;
    options.address = address;
    options.token = random_token();
  }
  // A request hears only the signals that come while it waits.
  const auto ask = [&](const client::MembersOptions& request) {
    if (config.start_stopped && config.start_stopped()) throw Failure("stopped while it joined");
    return ask_members(cluster, request);
  };
  client::MembersOutcome members = ask(options);
  const NodeId node = begun.node == kNoNode ? members.node : begun.node;
  const auto own = [&] { return std::ranges::find(members.members, node, &client::Member::node); };
  // The node that answers may not have heard of this one yet.
  for (int tries = 0; tries < kTriesMax && own() == members.members.end(); ++tries) {
    std::this_thread::sleep_for(kJoinPause);
    members = ask({.timeout_ms = options.timeout_ms});
  }
  take_identity(config, node);
  if (begun.node == kNoNode && !may_have_own_shards(config, members))
    take_shards(config, members.shards);
  config.catalogue = members.catalogue;
  config.groups = members.groups;
  if (own() == members.members.end() || own()->state == client::Member::State::kRemoved)
    throw Failure("this node was removed from the cluster: start it with an empty directory");
}

}  // namespace sluice::tools
