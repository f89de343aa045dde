#include "tools/commands/node_command.h"

#include <fmt/format.h>
#include <signal.h>
#include <stdio_ext.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <exception>
#include <expected>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "engine/node/resources.h"
#include "engine/storage/directory_survey.h"
#include "engine/tls/pem_warnings.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/cli/version.h"
#include "tools/commands/join.h"
#include "tools/commands/seeds.h"
#include "tools/commands/start_requests.h"
#include "tools/node/directory.h"
#include "tools/node/disk_watch.h"
#include "tools/node/huge_heap.h"
#include "tools/node/service_manager.h"
#include "tools/node/stop_deadline.h"

namespace sluice::tools {
namespace {

/// For a node that a benchmark started: it must not outlive it, however that ends. The kernel does
/// it from here on; a parent that was gone before is seen by its changed id.
void die_with(std::uint32_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (static_cast<std::uint32_t>(::getppid()) != parent) ::_exit(kExitFailure);
}

/// A node that ends is as one that was killed: it loses nothing. Nothing here needs memory.
[[noreturn]] void end_without_memory() {
  constexpr std::string_view kText =
      "sluice serve: the memory of this process is used up, so the node ends: raise the limit "
      "(ulimit -v, MemoryMax=), or choose a smaller --tail-bytes and --connections-max\n";
  (void)!::write(STDERR_FILENO, kText.data(), kText.size());
  ::_exit(kExitFailure);
}

/// It may be right: behind a translated address, or with a node that listens on all.
void compare_addresses(const Config& config, Notices& notices) {
  const auto own = std::ranges::find(config.peers, config.node_id, &PeerAddress::node);
  if (own == config.peers.end() || own->address == config.listen) return;
  notices.take({Notice::Level::kInfo, "addresses",
                fmt::format("takes connections at {}, and the other nodes reach it at {} (--peer)",
                            config.listen, own->address)});
}

/// The number of groups that --groups asks for beyond those that the cluster has; else 0. A node
/// cannot create them alone, so it starts with the groups that its directory knows.
std::uint32_t groups_to_ask_for(Config& config) {
  if (config.groups == 0) return 0;
  DirectoryState directory;
  try {
    directory = look_into_directory(config.data_dir);
  } catch (const Failure&) {
    return 0;  // the start says what is wrong with the directory
  }
  if (directory.groups == 0 || config.groups <= directory.groups) return 0;
  const std::uint32_t shards = config.shards != 0 ? config.shards : directory.shards;
  if (const auto why = groups_problem(config.groups, shards); !why.empty())
    throw UsageError("--groups: " + why);
  return std::exchange(config.groups, 0);
}

std::uint32_t groups_at_start(const Config& config) {
  try {
    return std::max(config.groups, look_into_directory(config.data_dir).groups);
  } catch (const Failure&) {
    return 0;  // the start says what is wrong with the directory
  }
}

/// It names no setting, because those of the cluster override the node's options.
void announce(const Config& config, const Engine& engine, const Notices& notices) {
  Notice ready(
      Notice::Level::kInfo, "ready",
      fmt::format("node {} of cluster {} listens on {}, {} on {}, version {}",
                  engine.node().value(), config.cluster_name,
                  with_port(config.listen, engine.port()), counted(engine.groups(), "group"),
                  counted(engine.shards(), "shard"), build_text()));
  ready.numbers = {{"node", engine.node().value()}, {"port", engine.port()}};
  fmt::print("{}\n", notices.is_json() ? json_line(ready) : ready.text);
  // The node serves without this line, and does not end with an error because of it.
  if (std::fflush(stdout) != 0) {
    ::__fpurge(stdout);
    std::clearerr(stdout);
  }
}

}  // namespace

std::string with_port(const std::string& listen, std::uint16_t port) {
  return fmt::format("{}:{}", listen.substr(0, listen.rfind(':')), port);
}

const char* NodeCommand::summary() const {
  return "Runs one node of a cluster. Stops cleanly on SIGTERM and SIGINT, and when its terminal "
         "closes.";
}

void NodeCommand::declare(OptionSet& options) {
  node_.declare(options);
  log_.declare(options);
  options.number("die-with-parent", parent_, {}, "");
  options.hide("die-with-parent");
}

int NodeCommand::run(const OptionSet& options) {
  if (options.given("die-with-parent")) die_with(parent_);
  raise_open_files();
  std::set_new_handler(end_without_memory);
  Notices notices(log_);
  Config config = node_.config();
  config.program = build_text();
  config.on_notice = [&notices, has_peers = !config.peers.empty()](const Notice& notice) {
    if (has_peers && notice.event == "waiting")
      notify_service_manager("STATUS=has no data, and waits for 'sluice init'");
    notices.take(notice);
  };
  const tls::PemWarnings pem_warnings([&notices](const std::string& line) {
    notices.take({Notice::Level::kWarning, "certificates", line});
  });
  prepare(options, config);
  refuse_unused(options, config);
  try {
    serve(config, notices);
  } catch (const UsageError&) {
    throw;
  } catch (const std::exception& error) {
    set_stop_deadline(std::chrono::minutes(1));  // nobody may read the error
    if (!notices.is_json()) throw;
    notices.take({Notice::Level::kError, "failed", error.what()});
    return kExitFailure;
  }
  return kExitOk;
}

void NodeCommand::refuse_unused(const OptionSet& options, const Config& config) const {
  // Without --peer, the address may be left from the start that joined the cluster.
  const auto own = std::ranges::find(config.peers, config.node_id, &PeerAddress::node);
  if (own != config.peers.end() && own->address != node_.address())
    options.refuse_unused({"address"}, "with --peer, which has the address of this node");
  if (!config.pin) options.refuse_unused({"first-core"}, "with --no-pin");
  if (config.audit_log.empty() && config.tls_dir.empty())
    options.refuse_unused({"audit-bytes-max"}, "without --audit-log or --tls-dir");
}

void NodeCommand::serve(Config& config, Notices& notices) {
  compare_addresses(config, notices);
  std::uint32_t more_groups = groups_to_ask_for(config);
  if (std::max(more_groups, groups_at_start(config)) >= kHugeHeapGroupsMin) use_huge_heap();
  // The signals are blocked before the engine's threads exist; the engine that they stop is
  // known only later, so a signal that comes before is remembered.
  std::unique_ptr<Engine> engine;
  std::atomic<Engine*> running = nullptr;
  std::atomic<std::uint64_t> asked_ns = 0;
  const std::chrono::milliseconds stop_time_max(60'000 + 2 * config.election_timeout_ms);
  Drain drain;
  std::jthread stopper;  // the signal's own thread must be free for a second signal
  const auto on_stop = [&] {
    set_stop_deadline(stop_time_max);
    asked_ns = monotonic_ns();
    Engine* const node = running.load();
    notices.take({Notice::Level::kInfo, "stopping",
                  node != nullptr ? "stops on a signal: hands its leaderships to other nodes first"
                                  : "stops on a signal, while it starts"});
    notify_service_manager("STOPPING=1\nSTATUS=stops");
    if (node == nullptr) return;
    const auto stop_node = [&drain, node] {
      while (!node->prepare_stop()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
      drain.run();
      node->request_stop();
    };
    try {
      stopper = std::jthread(stop_node);
    } catch (const std::system_error&) {
      stop_node();
    }
  };
  // A service has no terminal, and SIGHUP often means "read your configuration again" there.
  StopSignal stop(on_stop, has_terminal() ? Hangup::kStops : Hangup::kIgnored);
  config.start_stopped = [&stop] { return stop.stopped(); };
  const std::unique_ptr<Additions> additions = make_additions(config);
  const bool has_seeds = !node_.seeds().empty();
  if (has_seeds || !node_.join_addresses().empty()) {
    const std::uint32_t asked = std::max(config.groups, more_groups);
    notify_service_manager("STATUS=joins its cluster");
    additions->set_joining(true);
    if (!has_seeds) {
      join(config, node_.join_addresses(), node_.address(), node_.zone());
    } else if (!find_cluster(config, node_.seeds(), node_.address(), node_.zone())) {
      return;
    }
    additions->set_joining(false);
    more_groups = asked > config.groups && config.groups != 0 ? asked : more_groups;
  }
  notify_service_manager("STATUS=reads its log");
  std::expected<std::unique_ptr<Engine>, std::string> started = Engine::start(config);
  if (!started && stop.stopped()) return;
  if (!started) throw Failure(started.error());
  engine = std::move(*started);
  running = engine.get();
  if (stop.stopped()) engine->request_stop();
  additions->start(*engine, stop, drain);
  announce(config, *engine, notices);
  notify_service_manager(fmt::format("READY=1\nSTATUS=node {} listens on port {}",
                                     engine->node().value(), engine->port()));
  const auto watchdog = feed_watchdog([&engine] { return engine->ping(); });
  const DiskWatch watch(storage::linked_directories(config.data_dir), config.on_notice);
  std::optional<StartRequests> asking;
  if (more_groups > engine->groups() || !node_.zone().empty() || has_seeds) {
    asking.emplace(with_port(config.listen, engine->port()), config,
                   StartRequests::Wanted{more_groups, engine->node(), node_.zone(),
                                         has_seeds ? node_.address() : ""});
  }
  std::string problem = engine->wait();
  if (problem.empty()) problem = additions->problem();
  set_stop_deadline(stop_time_max);
  if (!problem.empty()) throw Failure(problem);
  notices.take({Notice::Level::kInfo, "stopped",
                fmt::format("stopped after {:.1f} s",
                            static_cast<double>(monotonic_ns() - asked_ns) / 1e9)});
}

}  // namespace sluice::tools
