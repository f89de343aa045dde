// sluice serve and sluice kafka: one node of a cluster, with its archive, metrics port and
// listeners.
#include "tools/commands/serve.h"

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/config.h"
#include "engine/engine.h"
#include "tools/archive/options.h"
#include "tools/cli/errors.h"
#include "tools/cli/stop_signal.h"
#include "tools/commands/commands.h"
#include "tools/commands/kafka/kafka_options.h"
#include "tools/commands/node_command.h"
#include "tools/consumers/consumers.h"
#include "tools/monitor/node_monitor.h"

namespace sluice::tools {
namespace {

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

class Serve : public NodeCommand {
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
    return NodeCommand::summary();
  }

  void declare(OptionSet& options) override {
    if (service_) service_->declare(options);
    if (is_kafka_) {
      options.also_read("serve");
      kafka_options_.declare(options);
    }
    NodeCommand::declare(options);
    archive_options_.declare(options);
    options.text("metrics", metrics_, "HOST:PORT",
                 "address of an HTTP port without a login: a status page, /metrics for Prometheus, "
                 "/livez and /readyz (default: no such port)");
    options.list("offsets-group", offsets_groups_, "GROUP,...",
                 "--metrics also shows the consumers in these offsets groups, beside those in the "
                 "default one");
    if (!is_kafka_) kafka_options_.declare(options);
  }

 private:
  /// The members stop in the reverse of their order.
  class Running : public Additions {
   public:
    Running(const Serve& serve, const Config& config) : serve_(serve), config_(config) {
      if (!serve.metrics_.empty())
        monitor_.emplace(serve.metrics_, config, offsets_groups_in(serve.offsets_groups_));
    }

    void set_joining(bool is_joining) override {
      if (monitor_) monitor_->set_joining(is_joining);
    }

    void start(Engine& engine, const StopSignal& stop, Drain& drain) override {
      if (monitor_) monitor_->watch(engine);
      if (serve_.archive_) archiving_.emplace(*serve_.archive_, engine, config_);
      if (serve_.archive_ && monitor_) {
        archive_shown_.emplace(monitor_->archive(), [this] {
          return ListenerSource::Texts{.metrics = serve_.archive_->metrics()};
        });
      }
      kafka_ = serve_.start_kafka(engine, config_, stop);
      if (monitor_ && kafka_) {
        kafka_shown_.emplace(monitor_->kafka(), [this] {
          const kafka::Report report = kafka_->report();
          return ListenerSource::Texts{metrics_text(report), status_json(report)};
        });
      }
      if (serve_.service_) service_.emplace(*serve_.service_, engine, config_, stop, drain).start();
      if (monitor_ && service_ && !stop.stopped()) {
        service_shown_.emplace(monitor_->service(), [this] {
          return ListenerSource::Texts{.metrics = serve_.service_->metrics()};
        });
      }
    }

    std::string problem() override { return service_ ? service_->problem() : ""; }

   private:
    const Serve& serve_;
    const Config& config_;
    std::optional<NodeMonitor> monitor_;
    std::optional<archive::NodeArchive::Running> archiving_;
    std::optional<ListenerSource::Attachment> archive_shown_;
    std::unique_ptr<kafka::Service> kafka_;
    std::optional<ListenerSource::Attachment> kafka_shown_;
    std::optional<RunningService> service_;
    std::optional<ListenerSource::Attachment> service_shown_;
  };

  void prepare(const OptionSet& options, Config& config) override {
    kafka_ = kafka_options_.resolve(options, config);
    if (service_) service_->prepare(options, config);
    if (metrics_.empty()) options.refuse_unused({"offsets-group"}, "without --metrics");
    if (is_kafka_ && kafka_ && !kafka_->auto_create)
      options.refuse_unused({"kafka-auto-create"}, "with --kafka-no-auto-create");
    config.archive = archive_ = archive_options_.open(options, config);
  }

  std::unique_ptr<Additions> make_additions(const Config& config) override {
    return std::make_unique<Running>(*this, config);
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

  std::unique_ptr<NodeService> service_;
  const bool is_kafka_;
  archive::ArchiveOptions archive_options_;
  std::shared_ptr<archive::NodeArchive> archive_;
  KafkaOptions kafka_options_;
  std::optional<kafka::ServiceOptions> kafka_;
  std::string metrics_;
  std::vector<std::string> offsets_groups_;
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
