// sluice recover: a node goes on alone when a majority of the members is lost for good.
// sluice salvage: the only voter goes on with what is readable in its damaged log.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "engine/config.h"
#include "engine/engine.h"
#include "engine/listener/listener_host.h"
#include "engine/storage/plain_file.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"
#include "tools/commands/recover_lost.h"
#include "tools/listeners/kafka/control/new_epoch.h"
#include "tools/listeners/kafka/control/remote_store.h"
#include "tools/listeners/kafka/control/state_group.h"
#include "tools/listeners/kafka/control/torn_transactions.h"
#include "tools/node/inspect_directory.h"
#include "tools/node/options.h"

namespace sluice::tools {
namespace {

/// Prints what has become of the entries that a cut had set aside.
void print_loss(const Notice& notice) {
  constexpr std::array<std::string_view, 5> kEvents{
      "old_directory", "end_lost", "entries_taken_back", "entries_dropped", "notices_left_out"};
  if (std::ranges::find(kEvents, notice.event) == kEvents.end()) return;
  fmt::print("{}\n", notice.line());
  (void)std::fflush(stdout);  // after a kill, the next run would not print it again
}

/// Fits Kafka's transactions to what the node has left, and prints the torn ones.
class TornTransactions {
 public:
  /// Any thread may call it.
  void note(const Notice& notice) {
    if (notice.event != "entries_dropped" || notice.level != Notice::Level::kError) return;
    const std::map<std::string_view, std::uint64_t> numbers(notice.numbers.begin(),
                                                            notice.numbers.end());
    if (!numbers.contains("first") || !numbers.contains("last")) return;
    const GroupId group(static_cast<std::uint32_t>(std::stoul(notice.groups)));
    const Index first(numbers.at("first")), last(numbers.at("last"));
    const std::lock_guard lock(mutex_);
    kafka::LostEntries& all = lost_.try_emplace(group, first, last).first->second;
    all = {std::min(all.first, first), std::max(all.last, last)};
  }

  /// A failure must not keep the other groups from coming back.
  void repair(Engine& engine) try {
    std::unique_lock lock(mutex_);
    const auto lost = lost_;
    lock.unlock();
    const std::shared_ptr<ListenerHost> host = engine.listener_host();
    client::Options options = host->client_options();
    options.nodes = {fmt::format("127.0.0.1:{}", engine.port())};  // not the member's address
    kafka::Cluster cluster(std::move(options), /*timeout_ms=*/10'000);
    const std::optional<GroupId> group = kafka::find_state_group(cluster);
    if (!group) return;
    kafka::RemoteStore store(cluster, *group);
    for (const std::string& line : kafka::recover_transactions(store, cluster, lost))
      fmt::print("Kafka: {}\n", line);
    kafka::begin_recovered_epoch(store, cluster);
  } catch (const std::runtime_error& error) {
    fmt::print(stderr,
               "Kafka's transactions were not checked: {}. If the cluster has any, run the command "
               "again\n",
               error.what());
  }

 private:
  std::mutex mutex_;
  std::map<GroupId, kafka::LostEntries> lost_;
};

/// Reads the whole log. A start reads only its end, and so misses damage in older entries.
void print_damaged_entries(const std::string& data_dir) {
  for (const ShardFacts& shard : inspect_directory(data_dir).shards) {
    for (const DamagedEntries& each : shard.damaged_entries) {
      fmt::print(
          "group {}: entries {} to {} are damaged: reads of them fail until they are trimmed\n",
          each.group.value(), each.first.value(), each.last.value());
    }
  }
}

/// Waits until `node` is the only member of all groups. Returns false after a signal.
bool await_groups(const ClusterOptions& cluster, NodeId node) try {
  Link link(cluster);
  client::MembersOutcome members = ask_members(link);
  members.members = {{node, cluster.cluster.front(), client::Member::State::kVoter}};
  wait_for_groups(link, members, /*if_stopped=*/nullptr);
  return true;
} catch (const Stopped&) {
  return false;
}

/// The next start refuses a log that still has the mark of its cut.
void await_removal_of_marks(const std::string& data_dir) {
  namespace fs = std::filesystem;
  const auto is_mark = [](const fs::path& path) { return path.extension() == ".lost"; };
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (std::ranges::any_of(fs::directory_iterator(data_dir), is_mark)) {
    if (std::chrono::steady_clock::now() > deadline)
      throw Failure("the node cannot remove its file *.lost: run the command again");
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  if (storage::sync_names_in(data_dir) != 0)
    throw Failure("cannot sync " + data_dir + ": run the command again");
}

/// What both commands share: one start of the node as the only member.
class GoingAlone : public Command {
 public:
  void declare(OptionSet& options) override {
    options.text("cluster-id", config_.cluster_name, "NAME", "name of the cluster");
    options.text("data-dir", config_.data_dir, "DIR", "the directory of the node that continues");
    options.paths("extra-data-dir", config_.extra_data_dirs, "DIR,...",
                  "its extra data directories, if they have other paths now or are copies");
    options.require("cluster-id");
    options.size("batch-bytes-max", config_.batch_bytes_max, {4096, 16u << 20},
                 "the value with which the node was started");
    options.size("segment-bytes", config_.segment_bytes, {1u << 20, 2ull << 30},
                 "the value with which the node was started; less if the disk is nearly full");
    options.flag("accept-data-loss", accepted_, "confirm that acknowledged entries may be missing");
  }

 protected:
  struct Alone {
    NodeId node;
    std::uint32_t groups = 0;
  };

  Alone go_alone() {
    config_.listen = "127.0.0.1:0";
    config_.open = true;  // on loopback, in the mode that the directory has
    config_.groups = 0;
    config_.recover_alone = true;
    config_.on_notice = [this](const Notice& notice) {
      print_loss(notice);
      transactions_.note(notice);
    };
    fit_to_batch(config_);
    auto started = Engine::start(config_);
    if (!started) throw Failure(started.error());
    const std::unique_ptr<Engine> engine = std::move(*started);
    ClusterOptions cluster;
    cluster.cluster = {fmt::format("127.0.0.1:{}", engine->port())};
    cluster.cluster_id = config_.cluster_name;
    cluster.login.tls_dir = config_.tls_dir;
    const bool done = await_groups(cluster, engine->node());
    if (done) transactions_.repair(*engine);
    if (done) await_removal_of_marks(config_.data_dir);
    engine->request_stop();
    const std::string problem = engine->wait();
    if (!problem.empty()) throw Failure(problem);
    if (!done) throw Failure("stopped before all groups were done: run the command again");
    return {engine->node(), engine->groups()};
  }

  Config config_;
  bool accepted_ = false;
  TornTransactions transactions_;
};

class Recover : public GoingAlone {
 public:
  const char* name() const override { return "recover"; }
  const char* summary() const override {
    return "Recovers a cluster that has permanently lost its quorum. Makes one stopped "
           "node (--data-dir) the only member, with the entries that it has, also in files that a "
           "start has set aside. Entries that only the "
           "lost nodes had are gone, even if they were acknowledged. Then start the node, and add "
           "others with 'sluice serve --join'. First delete the directories of the lost nodes: if "
           "one of them starts again, there can be two clusters. A cluster with placed groups "
           "needs --lost and --cluster instead: all other nodes keep running, and only groups "
           "without a majority change.";
  }

  void declare(OptionSet& options) override {
    GoingAlone::declare(options);
    options.list("lost", lost_.nodes, "NODE,...",
                 "the nodes that never come back. Without --accept-data-loss it only lists the "
                 "groups that would change");
    options.list("cluster", lost_.cluster.cluster, "HOST:PORT,...",
                 "with --lost: addresses of running nodes");
    options.list("empty", lost_.empty_groups, "GROUP,...",
                 "with --lost: begin these groups again without entries, if no copy is left");
    lost_.cluster.login.declare(options);
    lost_.cluster.declare_timeout(options);
  }

  int run(const OptionSet& options) override {
    if (!lost_.nodes.empty()) return run_lost(options);
    if (!options.given("data-dir"))
      throw UsageError("--data-dir is missing; or give --lost and --cluster");
    if (!lost_.empty_groups.empty()) throw UsageError("--empty needs --lost");
    config_.tls_dir = lost_.cluster.login.tls_dir;
    if (!accepted_)
      throw UsageError(
          "acknowledged entries may be lost, and the other nodes never come back: "
          "confirm with --accept-data-loss");
    options.refuse_unused({"cluster", "user", "password-file", "timeout-ms"}, "without --lost");
    const Alone alone = go_alone();
    print_damaged_entries(config_.data_dir);
    fmt::print("node {} is the only member now, with {}. Entries that it did not have are lost\n",
               alone.node.value(), counted(alone.groups, "group"));
    return kExitOk;
  }

 private:
  int run_lost(const OptionSet& options) {
    if (lost_.cluster.cluster.empty())
      throw UsageError("--lost needs --cluster: it works on running nodes");
    options.refuse_unused({"data-dir", "extra-data-dir", "batch-bytes-max", "segment-bytes"},
                          "with --lost");
    lost_.cluster.cluster_id = config_.cluster_name;
    lost_.cluster.from_operator = true;
    lost_.is_accepted = accepted_;
    return recover_lost(lost_);
  }

  LostOptions lost_;
};

class Salvage : public GoingAlone {
 public:
  const char* name() const override { return "salvage"; }
  const char* summary() const override {
    return "Lets a stopped node (--data-dir) that is the only voter start again with a damaged "
           "log. "
           "Keeps each readable entry at its index, and names those that are lost. Removes the "
           "learners. Refuses a node that has other voters: they have its entries.";
  }

  void declare(OptionSet& options) override {
    GoingAlone::declare(options);
    options.require("data-dir");
    options.text("tls-dir", config_.tls_dir, "DIR", "the value with which the node was started");
  }

  int run(const OptionSet&) override {
    if (!accepted_) {
      throw UsageError("unreadable entries will be lost: confirm with --accept-data-loss");
    }
    config_.salvage = true;
    const Alone alone = go_alone();
    print_damaged_entries(config_.data_dir);
    fmt::print("node {} can start again, with {}\n", alone.node.value(),
               counted(alone.groups, "group"));
    return kExitOk;
  }
};

}  // namespace

std::unique_ptr<Command> make_recover_command() { return std::make_unique<Recover>(); }
std::unique_ptr<Command> make_salvage_command() { return std::make_unique<Salvage>(); }

}  // namespace sluice::tools
