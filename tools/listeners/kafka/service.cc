// The control thread accepts connections, admits them, and serves all requests except Produce and
// Fetch. So handshakes, logins, Metadata and searches by time delay no shard.
#include "tools/listeners/kafka/service.h"

#include <pthread.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <thread>
#include <utility>

#include "tools/listeners/common/sockets.h"
#include "tools/listeners/kafka/access.h"
#include "tools/listeners/kafka/control/cluster_service.h"
#include "tools/listeners/kafka/data/directory.h"
#include "tools/listeners/kafka/data/epoch_ends.h"
#include "tools/listeners/kafka/data/offset_finder.h"
#include "tools/listeners/kafka/data/producer_list.h"
#include "tools/listeners/kafka/net/listener.h"
#include "tools/listeners/kafka/reporter.h"
#include "tools/listeners/kafka/shard_service.h"

namespace sluice::kafka {
namespace {

class RunningService final : public Service {
 public:
  RunningService(std::unique_ptr<io::Io> io, Engine& engine, const Config& config,
                 const ServiceOptions& options)
      : io_(std::move(io)),
        shard_count_(engine.shards()),
        host_(engine.listener_host()),
        all_logs_(shard_count_, config),
        all_listeners_({.shards = shard_count_,
                        .connections_max = options.connections_max,
                        .memory_bytes = options.memory_bytes,
                        .make_gate = make_gates(host_, options.allows_tls_1_2),
                        .on_notice = config.on_notice}) {}

  ~RunningService() override {
    if (thread_.joinable()) {
      loop_.mailbox()->post([this] { stops_ = true; });
      thread_.join();
    }
    loop_.mailbox()->close();
    for (ShardService& shard : shards_) shard.request_stop();
    for (ShardService& shard : shards_) shard.wait();
  }

  /// Returns what is wrong, or nothing.
  std::string start(Engine& engine, const Config& config, const ServiceOptions& options) {
    const auto socket = listeners::open_port(*io_, options.listen, "--kafka");
    if (!socket) return socket.error();
    listener_.accept_from(*socket);
    port_ = io_->local_port(*socket);
    Broker address = options.advertised;
    if (address.port == 0) address.port = port_;
    address.replicas = options.replicas;
    controller_ = Controller::start(engine, config,
                                    {.address = address,
                                     .default_partitions = options.default_partitions,
                                     .on_view = {},
                                     .host = host_,
                                     .auto_create = options.auto_create,
                                     .session_timeout_ms = options.session_timeout_ms,
                                     .partitions = &partitions_});
    replicas_.emplace(*host_, *controller_, engine.shards());
    racks_.emplace(*host_, *replicas_, engine.node());
    if (std::string problem = start_shards(engine, config); !problem.empty()) return problem;
    // The node stops already. Its owner learns the reason from the engine.
    if (!std::ranges::all_of(shards_, &ShardService::has_started)) return {};
    cluster_.emplace(*controller_, *host_, *replicas_, engine.node(), config.data_dir);
    directory_.emplace(
        loop_, logs_, *controller_, *host_, *replicas_,
        Directory::Options{config.cluster_name, engine.node(), address, options.auto_create});
    compaction_ = CompactionService::start(engine, *controller_, all_logs_.board, config.data_dir,
                                           options.pass_bytes);
    reporter_.emplace(loop_, logs_, *controller_, *compaction_, *host_, engine.node(),
                      config.producers_max, config.on_notice);
    add_routes();
    thread_ = std::thread([this] { run(); });
    return {};
  }

  std::uint16_t port() const override { return port_; }
  Report report() override {
    Report report = controller_->report();
    if (compaction_ != nullptr) report.compaction = compaction_->report();
    return report;
  }

 private:
  std::string start_shards(Engine& engine, const Config& config) {
    ShardService::Shared& shared =
        all_shards_.emplace(all_logs_, all_listeners_, *controller_, partitions_, *racks_,
                            Durability(*host_, config.fsync));
    for (std::size_t i = 0; i < shard_count_; ++i)
      shared.services.push_back(&shards_.emplace_back(shared, i));
    std::string problem;
    for (ShardService& shard : shards_)
      if (problem.empty()) problem = shard.start(engine);
    // Otherwise shards that end would wait for one that has no service.
    if (!std::ranges::all_of(shards_, &ShardService::has_started))
      for (ShardService& shard : shards_) shard.request_stop();
    return problem;
  }

  void add_routes() {
    controller_->add_routes(dispatcher_);
    cluster_->add_routes(dispatcher_);
    dispatcher_.offer<ProduceRequest>();
    dispatcher_.offer<FetchRequest>();
    dispatcher_.on<MetadataRequest>([this](MetadataRequest request, const Call& call) {
      directory_->describe(std::move(request), call);
    });
    dispatcher_.on<DescribeClusterRequest>(
        [this](const auto& request, const Call& call) { directory_->describe(request, call); });
    dispatcher_.on<DescribeProducersRequest>([this](const auto& request, const Call& call) {
      describe_producers(request, call, controller_->view().get(), logs_, all_shards_->appenders);
    });
    dispatcher_.on<OffsetForLeaderEpochRequest>([this](const auto& request, const Call& call) {
      find_epoch_ends(request, call, controller_->view().get(), logs_);
    });
    dispatcher_.on<ListOffsetsRequest>([this](ListOffsetsRequest request, const Call& call) {
      offsets_.list(std::move(request), call, controller_->view().get(), all_shards_->check_thread);
    });
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "sluice-kafka");
    loop_.mailbox()->skip_own_wakes();
    for (settle(); !stops_; settle()) loop_.wait();
    listener_.stop();
    loop_.mailbox()->close();
    loop_.end();
    listener_.settle();
  }

  /// Does all that needs no waiting.
  void settle() {
    for (bool again = true; again;) {
      again = loop_.run_jobs();
      again |= listener_.settle();
    }
    logs_.flush();
  }

  std::unique_ptr<io::Io> io_;
  const std::size_t shard_count_;  // also the number of the control thread
  const std::shared_ptr<ListenerHost> host_;
  Logs::Shared all_logs_;
  ShardPartitions partitions_{all_logs_.board, shard_count_};
  Listener::Shared all_listeners_;

  Loop loop_{*io_};
  Logs logs_{loop_, all_logs_, shard_count_, nullptr,
             [this](GroupId deleted) { offsets_.forget(deleted); }};
  Dispatcher dispatcher_;
  Listener listener_{loop_, dispatcher_, all_listeners_, shard_count_};
  OffsetFinder offsets_{logs_, listener_.memory()};
  std::unique_ptr<Controller> controller_;
  std::unique_ptr<CompactionService> compaction_;
  std::optional<ReplicaWatch> replicas_;
  std::optional<Racks> racks_;
  std::optional<ClusterService> cluster_;
  std::optional<Directory> directory_;
  std::optional<Reporter> reporter_;
  std::optional<ShardService::Shared> all_shards_;
  std::deque<ShardService> shards_;
  std::uint16_t port_ = 0;
  bool stops_ = false;
  std::thread thread_;
};

}  // namespace

std::expected<std::unique_ptr<Service>, std::string> Service::start(Engine& engine,
                                                                    const Config& config,
                                                                    const ServiceOptions& options) {
  auto io = listeners::make_loop_io(config, /*busy_poll_us=*/0);
  if (!io) return std::unexpected(io.error());
  auto service = std::make_unique<RunningService>(std::move(*io), engine, config, options);
  if (std::string problem = service->start(engine, config, options); !problem.empty())
    return std::unexpected(std::move(problem));
  return service;
}

}  // namespace sluice::kafka
