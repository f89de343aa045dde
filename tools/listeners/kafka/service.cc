#include "tools/listeners/kafka/service.h"

#include <pthread.h>

#include <optional>
#include <thread>
#include <utility>

#include "tools/listeners/common/sockets.h"
#include "tools/listeners/kafka/access.h"
#include "tools/listeners/kafka/data/directory.h"
#include "tools/listeners/kafka/data/fetcher.h"
#include "tools/listeners/kafka/data/offset_finder.h"
#include "tools/listeners/kafka/data/produce.h"
#include "tools/listeners/kafka/net/listener.h"
#include "tools/listeners/kafka/reporter.h"

namespace sluice::kafka {
namespace {

class RunningService final : public Service {
 public:
  RunningService(std::unique_ptr<io::Io> io, const ServiceOptions& options)
      : io_(std::move(io)), memory_(std::make_shared<Memory>(options.memory_bytes)) {}

  ~RunningService() override {
    if (!thread_.joinable()) return;
    loop_.mailbox()->post([this] { stops_ = true; });
    thread_.join();
  }

  /// Returns what is wrong, or nothing.
  std::string start(Engine& engine, const Config& config, const ServiceOptions& options) {
    host_ = engine.listener_host();
    if (std::string problem =
            logs_.open(engine, config, [this](GroupId group) { on_change(group); });
        !problem.empty()) {
      return problem;
    }
    const auto socket = listeners::open_port(*io_, options.listen, "--kafka");
    if (!socket) return socket.error();
    port_ = io_->local_port(*socket);
    Broker address = options.advertised;
    if (address.port == 0) address.port = port_;
    controller_ = Controller::start(engine, config,
                                    {.address = address,
                                     .default_partitions = options.default_partitions,
                                     .on_view = {},
                                     .host = host_,
                                     .auto_create = options.auto_create});
    directory_.emplace(
        loop_, logs_, *controller_, *host_,
        Directory::Options{config.cluster_name, engine.node(), address, options.auto_create});
    reporter_.emplace(loop_, logs_, *controller_, *host_, engine.node());
    add_routes();
    listener_.emplace(
        loop_, *socket, dispatcher_, memory_,
        ListenerOptions{options.connections_max, make_gates(host_), config.on_notice});
    thread_ = std::thread([this] { run(); });
    return {};
  }

  std::uint16_t port() const override { return port_; }
  Controller& controller() override { return *controller_; }

 private:
  void add_routes() {
    controller_->add_routes(dispatcher_);
    dispatcher_.on<MetadataRequest>([this](MetadataRequest request, const Call& call) {
      directory_->describe(std::move(request), call);
    });
    dispatcher_.on<ProduceRequest>([this](ProduceRequest request, const Call& call) {
      produce(std::move(request), call, controller_->view().get(), logs_, appender_);
    });
    dispatcher_.on<FetchRequest>([this](FetchRequest request, const Call& call) {
      fetcher_.fetch(std::move(request), call, controller_->view().get());
    });
    dispatcher_.on<ListOffsetsRequest>([this](ListOffsetsRequest request, const Call& call) {
      offsets_.list(std::move(request), call, controller_->view().get());
    });
  }

  void on_change(GroupId group) {
    fetcher_.on_change(group);
    if (const GroupView* const view = logs_.view(group); view != nullptr && view->deleted)
      offsets_.forget(group);
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "sluice-kafka");
    loop_.mailbox()->skip_own_wakes();
    for (settle(); !stops_; settle()) {
      logs_.prepare_sleep();
      loop_.wait();
    }
    listener_->stop();
    loop_.mailbox()->close();
    loop_.end();
    listener_.reset();
  }

  /// Does all that needs no waiting. The node is asked once, so that it cannot keep the sockets
  /// waiting.
  void settle() {
    logs_.poll();
    for (bool again = true; again;) {
      again = fetcher_.settle();
      again |= loop_.run_jobs();
      again |= listener_->settle();
    }
  }

  std::unique_ptr<io::Io> io_;
  std::shared_ptr<Memory> memory_;
  std::shared_ptr<ListenerHost> host_;
  Loop loop_{*io_};
  Logs logs_{loop_};
  Appender appender_{logs_};
  Fetcher fetcher_{loop_, logs_, memory_};
  OffsetFinder offsets_{logs_, memory_};
  std::unique_ptr<Controller> controller_;
  std::optional<Directory> directory_;
  std::optional<Reporter> reporter_;
  Dispatcher dispatcher_;
  std::optional<Listener> listener_;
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
  auto service = std::make_unique<RunningService>(std::move(*io), options);
  if (std::string problem = service->start(engine, config, options); !problem.empty())
    return std::unexpected(std::move(problem));
  return service;
}

}  // namespace sluice::kafka
