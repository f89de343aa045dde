// sluice serve and sluice kafka: one node of a cluster, until a signal stops it.
#include "tools/commands/serve.h"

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
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "engine/config.h"
#include "engine/engine.h"
#include "engine/node/resources.h"
#include "engine/storage/directory_survey.h"
#include "engine/tls/pem_warnings.h"
#include "tools/archive/options.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/stop_signal.h"
#include "tools/cli/usage.h"
#include "tools/cli/version.h"
#include "tools/commands/commands.h"
#include "tools/commands/join.h"
#include "tools/commands/kafka/kafka_options.h"
#include "tools/commands/seeds.h"
#include "tools/commands/start_requests.h"
#include "tools/consumers/consumers.h"
#include "tools/monitor/node_monitor.h"
#include "tools/node/directory.h"
#include "tools/node/disk_watch.h"
#include "tools/node/huge_heap.h"
#include "tools/node/notices.h"
#include "tools/node/options.h"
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

/// "HOST:PORT" with the port that the system chose.
std::string with_port(const std::string& listen, std::uint16_t port) {
  return fmt::format("{}:{}", listen.substr(0, listen.rfind(':')), port);
}

/// Lets the thread of a signal drain a NodeService while that runs.
class Drain {
 public:
  void set(NodeService* service) {
    const std::lock_guard lock(mutex_);
    service_ = service;
  }
  void run() {
    const std::lock_guard lock(mutex_);
    if (service_ != nullptr) service_->drain();
  }

 private:
  std::mutex mutex_;
  NodeService* service_ = nullptr;
};

/// A NodeService from its start to its stop.
class RunningService {
 public:
  RunningService(NodeService& service, Engine& engine, const Config& config, const StopSignal& stop,
                 Drain& drain)
      : service_(service),
        drain_(drain),
        node_{engine, config, [&stop] { return stop.stopped(); },
              [this](std::string why) { fail(std::move(why)); }} {}
  ~RunningService() {
    drain_.set(nullptr);
    service_.stop();
  }
  RunningService(const RunningService&) = delete;
  RunningService& operator=(const RunningService&) = delete;

  void start() {
    try {
      service_.start(node_);
      drain_.set(&service_);
    } catch (const Failure&) {
      if (!node_.is_stopping()) throw;
    }
  }

  /// The first failure, or nothing.
  [[nodiscard]] std::string problem() {
    const std::lock_guard lock(mutex_);
    return problem_;
  }

 private:
  void fail(std::string why) {
    const std::lock_guard lock(mutex_);
    if (problem_.empty()) problem_ = std::move(why);
    node_.engine.request_stop();
  }

  NodeService& service_;
  Drain& drain_;
  const NodeService::Node node_;
  std::mutex mutex_;
  std::string problem_;
};

class Serve : public Command {
 public:
  explicit Serve(std::unique_ptr<NodeService> service, bool is_kafka = false)
      : service_(std::move(service)), is_kafka_(is_kafka), kafka_options_(is_kafka) {}

  const char* name() const override { return is_kafka_ ? "kafka" : "serve"; }
  const char* summary() const override {
    if (service_) return service_->summary();
    if (is_kafka_) {
      return "Runs one node of a cluster, with a port for Kafka clients. It creates topics "
             "automatically, and new topics have offsets without gaps. Otherwise it is 'serve', "
             "and reads the table [serve] of a file too.";
    }
    return "Runs one node of a cluster. Stops cleanly on SIGTERM and SIGINT, and when its terminal "
           "closes.";
  }

  void declare(OptionSet& options) override {
    if (service_) service_->declare(options);
    if (is_kafka_) {
      options.also_read("serve");
      kafka_options_.declare(options);
    }
    node_.declare(options);
    log_.declare(options);
    archive_options_.declare(options);
    options.text("metrics", metrics_, "HOST:PORT",
                 "address of an HTTP port without a login: a status page, /metrics for Prometheus, "
                 "/livez and /readyz (default: no such port)");
    options.list("offsets-group", offsets_groups_, "GROUP,...",
                 "--metrics also shows the consumers in these offsets groups, beside those in the "
                 "default one");
    if (!is_kafka_) kafka_options_.declare(options);
    options.number("die-with-parent", parent_, {}, "");
    options.hide("die-with-parent");
  }

  int run(const OptionSet& options) override {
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
    kafka_ = kafka_options_.resolve(options, config);
    if (service_) service_->prepare(options, config);
    refuse_unused(options, config);
    config.archive = archive_ = archive_options_.open(options, config);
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

 private:
  void refuse_unused(const OptionSet& options, const Config& config) const {
    // Without --peer, the address may be left from the start that joined the cluster.
    const auto own = std::ranges::find(config.peers, config.node_id, &PeerAddress::node);
    if (own != config.peers.end() && own->address != node_.address())
      options.refuse_unused({"address"}, "with --peer, which has the address of this node");
    if (!config.pin) options.refuse_unused({"first-core"}, "with --no-pin");
    if (config.audit_log.empty() && config.tls_dir.empty())
      options.refuse_unused({"audit-bytes-max"}, "without --audit-log or --tls-dir");
    if (metrics_.empty()) options.refuse_unused({"offsets-group"}, "without --metrics");
    if (is_kafka_ && kafka_ && !kafka_->auto_create)
      options.refuse_unused({"kafka-auto-create"}, "with --kafka-no-auto-create");
  }

  /// It may be right: behind a translated address, or with a node that listens on all.
  static void compare_addresses(const Config& config, Notices& notices) {
    const auto own = std::ranges::find(config.peers, config.node_id, &PeerAddress::node);
    if (own == config.peers.end() || own->address == config.listen) return;
    notices.take(
        {Notice::Level::kInfo, "addresses",
         fmt::format("takes connections at {}, and the other nodes reach it at {} (--peer)",
                     config.listen, own->address)});
  }

  /// The number of groups that --groups asks for beyond those that the cluster has; else 0. A node
  /// cannot create them alone, so it starts with the groups that its directory knows.
  static std::uint32_t groups_to_ask_for(Config& config) {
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

  static std::uint32_t groups_at_start(const Config& config) {
    try {
      return std::max(config.groups, look_into_directory(config.data_dir).groups);
    } catch (const Failure&) {
      return 0;  // the start says what is wrong with the directory
    }
  }

  void serve(Config& config, Notices& notices) {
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
                    node != nullptr
                        ? "stops on a signal: hands its leaderships to other nodes first"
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
    std::optional<NodeMonitor> monitor;
    if (!metrics_.empty()) monitor.emplace(metrics_, config, offsets_groups_in(offsets_groups_));
    const bool has_seeds = !node_.seeds().empty();
    if (has_seeds || !node_.join_addresses().empty()) {
      const std::uint32_t asked = std::max(config.groups, more_groups);
      notify_service_manager("STATUS=joins its cluster");
      if (monitor) monitor->set_joining(true);
      if (!has_seeds) {
        join(config, node_.join_addresses(), node_.address(), node_.zone());
      } else if (!find_cluster(config, node_.seeds(), node_.address(), node_.zone())) {
        return;
      }
      if (monitor) monitor->set_joining(false);
      more_groups = asked > config.groups && config.groups != 0 ? asked : more_groups;
    }
    notify_service_manager("STATUS=reads its log");
    std::expected<std::unique_ptr<Engine>, std::string> started = Engine::start(config);
    if (!started && stop.stopped()) return;
    if (!started) throw Failure(started.error());
    engine = std::move(*started);
    running = engine.get();
    if (monitor) monitor->watch(*engine);
    if (stop.stopped()) engine->request_stop();
    std::optional<archive::NodeArchive::Running> archiving;
    std::optional<ListenerSource::Attachment> archive_shown;
    if (archive_) archiving.emplace(*archive_, *engine, config);
    if (archive_ && monitor) {
      archive_shown.emplace(monitor->archive(), [this] {
        return ListenerSource::Texts{.metrics = archive_->metrics()};
      });
    }
    const std::unique_ptr<kafka::Service> kafka = start_kafka(*engine, config, stop);
    std::optional<ListenerSource::Attachment> kafka_shown;
    if (monitor && kafka) {
      kafka_shown.emplace(monitor->kafka(), [&listener = *kafka] {
        const kafka::Report report = listener.report();
        return ListenerSource::Texts{metrics_text(report), status_json(report)};
      });
    }
    std::optional<RunningService> service;
    std::optional<ListenerSource::Attachment> service_shown;
    if (service_) service.emplace(*service_, *engine, config, stop, drain).start();
    if (monitor && service_ && !stop.stopped()) {
      service_shown.emplace(monitor->service(), [this] {
        return ListenerSource::Texts{.metrics = service_->metrics()};
      });
    }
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
    if (problem.empty() && service) problem = service->problem();
    set_stop_deadline(stop_time_max);
    if (!problem.empty()) throw Failure(problem);
    notices.take({Notice::Level::kInfo, "stopped",
                  fmt::format("stopped after {:.1f} s",
                              static_cast<double>(monotonic_ns() - asked_ns) / 1e9)});
  }

  std::unique_ptr<kafka::Service> start_kafka(Engine& engine, const Config& config,
                                              const StopSignal& stop) const {
    if (!kafka_) return nullptr;
    auto service = kafka::Service::start(engine, config, *kafka_);
    if (!service && stop.stopped()) return nullptr;
    if (!service) throw Failure(service.error());
    Notice notice(Notice::Level::kInfo, "kafka",
                  "takes Kafka clients at " + with_port(kafka_->listen, (*service)->port()));
    notice.numbers = {{"port", (*service)->port()}};
    config.on_notice(notice);
    return std::move(*service);
  }

  /// It names no setting, because those of the cluster override the node's options.
  static void announce(const Config& config, const Engine& engine, const Notices& notices) {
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

  std::unique_ptr<NodeService> service_;
  const bool is_kafka_;
  NodeOptions node_;
  LogOptions log_;
  archive::ArchiveOptions archive_options_;
  std::shared_ptr<archive::NodeArchive> archive_;
  KafkaOptions kafka_options_;
  std::optional<kafka::ServiceOptions> kafka_;
  std::string metrics_;
  std::vector<std::string> offsets_groups_;
  std::uint32_t parent_ = 0;
};

}  // namespace

std::unique_ptr<Command> make_serve_command() { return std::make_unique<Serve>(nullptr); }

std::unique_ptr<Command> make_kafka_command() {
  return std::make_unique<Serve>(nullptr, /*is_kafka=*/true);
}

std::unique_ptr<Command> make_serve_command_with(std::unique_ptr<NodeService> service) {
  return std::make_unique<Serve>(std::move(service));
}

}  // namespace sluice::tools
