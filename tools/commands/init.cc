// sluice init: forms a cluster of the seeds (engine/bootstrap/README.md).
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "engine/bootstrap/seed_call.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"
#include "tools/commands/join.h"
#include "wire/address.h"
#include "wire/cluster_identity.h"

namespace sluice::tools {
namespace {

class InitCommand : public Command {
 public:
  const char* name() const override { return "init"; }
  const char* summary() const override {
    return "Bootstraps a new cluster from empty nodes that wait: those with --seeds, and beyond "
           "loopback also those with --peer. Run it once, with the address of any of them. All "
           "must run, have no data, and agree on their options. It waits for them for a minute, or "
           "for --timeout-ms. If the cluster exists already, it changes nothing and succeeds. With "
           "TLS it needs the certificate of a node.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_changes(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
  }

  int run(const OptionSet& options) override {
    cluster_.set_patience(options);
    for (const std::string& address : cluster_.cluster) {
      if (!is_address(address))
        throw UsageError(fmt::format("--cluster: \"{}\" is not of the form HOST:PORT", address));
    }
    open();
    const StopSignal stop([] {});
    using Clock = std::chrono::steady_clock;
    const auto end = Clock::now() + std::chrono::milliseconds(cluster_.patience_ms);
    std::string told;
    while (!step()) {
      if (stop.stopped() || Clock::now() >= end) {
        throw Failure(fmt::format(
            "{}: {}. You can repeat the command",
            has_begun_ ? "the cluster does not serve yet" : "nothing was changed", awaited_));
      }
      if (!has_begun_ && std::exchange(told, awaited_) != awaited_)
        fmt::print(stderr, "waiting: {}\n", awaited_);
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
    }
    return kExitOk;
  }

 private:
  void open() {
    io_ = open_io();
    const std::string directory = cluster_.login.credentials().tls_dir;
    if (directory.empty()) return;
    const auto opened = tls::Context::open(directory);
    if (!opened) throw UsageError(opened.error());
    certificates_ = *opened;
  }

  /// Returns true if the cluster runs. Otherwise it sets `awaited_`.
  bool step() {
    const bool knows_seeds = !seeds_.empty();
    const std::vector<std::string> addresses = knows_seeds ? seeds_ : cluster_.cluster;
    const AllNodes all = ask_nodes(addresses);
    if (std::ranges::any_of(all.nodes, has_cluster)) return report_cluster(all);
    std::vector<bootstrap::SeedAt> empty;
    awaited_.clear();
    for (const std::string& address : addresses) {
      if (is_waiting_founder(address, all)) continue;
      if (auto seed = bootstrap::call_seed(*io_, address, certificates_.get())) {
        empty.push_back({address, std::move(*seed)});
      } else if (awaited_.empty()) {
        awaited_ = fmt::format("{} does not answer as a seed: {}", address, seed.error());
      }
    }
    if (!knows_seeds) {
      learn_seeds(empty, all);
      return !seeds_.empty() && step();
    }
    if (const auto why = bootstrap::disagreement(empty, cluster_.cluster_id); !why.empty())
      throw Failure(why);
    if (!empty.empty() && empty.front().seed.seeds != seeds_)
      throw Failure(
          fmt::format("{} has other --seeds or --peer than the rest", empty.front().asked));
    if (!empty.empty()) refuse_beside_restored(all, empty.front().asked);
    if (!awaited_.empty()) return false;
    for (const auto& [address, seed] : empty)
      (void)bootstrap::call_seed(*io_, address, certificates_.get(), seed.token);
    has_begun_ = true;
    awaited_ =
        "the seeds have not met yet, and their logs say why. If one has lost its disk since an "
        "earlier call, empty the directories of all";
    return false;
  }

  [[nodiscard]] AllNodes ask_nodes(const std::vector<std::string>& addresses) const {
    ClusterOptions cluster = cluster_;
    cluster.cluster = resolvable(addresses);
    cluster.timeout_ms = std::min(cluster.timeout_ms, 1'000u);
    if (cluster.cluster.empty()) return {};
    Link link(cluster);
    return ask_all_nodes(link);
  }

  /// A node that has left its cluster takes no part either.
  static bool has_cluster(const client::NodeStatus& node) {
    return node.reachable &&
           (node.takes_part || node.members_revision != 0 || node.cluster_identity != 0);
  }

  /// Only a restored node has entries before its cluster begins. It would remember the directory of
  /// the empty node, and refuse a restored one in its place.
  static void refuse_beside_restored(const AllNodes& all, const std::string& empty) {
    const auto has_entries = [](const client::GroupState& group) {
      return group.last_index != Index{};
    };
    for (const client::NodeStatus& node : all.nodes) {
      if (std::ranges::none_of(node.groups, has_entries)) continue;
      throw Failure(fmt::format(
          "nothing was changed: {0} was restored from a backup, but {1} has no data. Stop {1}, "
          "mount its volume or run 'sluice restore' for it, and start it again. A restored cluster "
          "needs no init",
          node.address, empty));
    }
  }

  /// An earlier or concurrent call has told it to bootstrap.
  [[nodiscard]] bool is_waiting_founder(const std::string& address, const AllNodes& all) const {
    const auto place =
        static_cast<std::size_t>(std::ranges::find(seeds_, address) - seeds_.begin());
    // With --peer the numbers are the operator's, in the order of the seeds.
    const bool is_listed = place < all.members.size() && all.members[place].address == address;
    const std::size_t number = is_listed ? all.members[place].node.value() : place + 1;
    return std::ranges::any_of(all.nodes, [&](const client::NodeStatus& node) {
      return node.reachable && node.address == address &&
             (seeds_.empty() || node.node.value() == number);
    });
  }

  void learn_seeds(const std::vector<bootstrap::SeedAt>& empty, const AllNodes& all) {
    if (empty.empty()) {
      for (const client::Member& member : all.members) seeds_.push_back(member.address);
    } else if (const auto& [address, seed] = empty.front(); seed.token == 0) {
      throw Failure(fmt::format("{} refuses: {}", address, seed.problem));
    } else {
      seeds_ = seed.seeds;
    }
  }

  [[nodiscard]] bool report_cluster(const AllNodes& all) {
    const client::NodeStatus& node = *std::ranges::find_if(all.nodes, has_cluster);
    const auto has_leaders = [](const client::NodeStatus& each) {
      return each.reachable && each.takes_part &&
             std::ranges::all_of(each.groups, [](const client::GroupState& row) {
               return row.leader != kNoNode || is_dormant(row);
             });
    };
    if (!has_begun_) {
      fmt::print("cluster {} exists already, so nothing was changed\n", cluster_.cluster_id);
    } else if (std::ranges::all_of(all.nodes, has_leaders)) {
      fmt::print("formed cluster {} with {}. Its identity is {}\n", cluster_.cluster_id,
                 counted(seeds_.size(), "node"), cluster_identity_text(node.cluster_identity));
    } else {
      awaited_ = "some groups have no leader";
      return false;
    }
    return true;
  }

  ClusterOptions cluster_;
  std::unique_ptr<io::Io> io_;
  std::shared_ptr<tls::Context> certificates_;
  std::vector<std::string> seeds_;
  std::string awaited_;
  bool has_begun_ = false;  // this call has told the seeds to bootstrap
};

}  // namespace

std::unique_ptr<Command> make_init_command() { return std::make_unique<InitCommand>(); }

}  // namespace sluice::tools
