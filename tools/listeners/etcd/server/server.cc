#include "tools/listeners/etcd/server/server.h"

#include <fmt/format.h>
#include <pthread.h>

#include <optional>
#include <thread>
#include <utility>

#include "tools/listeners/common/sockets.h"
#include "tools/listeners/etcd/auth/port_certificates.h"
#include "tools/listeners/etcd/net/listener.h"
#include "tools/listeners/etcd/server/conditions.h"
#include "tools/listeners/etcd/server/metrics.h"
#include "tools/listeners/etcd/server/router.h"

namespace sluice::etcd::server {
namespace {

constexpr std::uint64_t kTickNs = 100 * net::kMsNs;
constexpr std::uint64_t kProbePeriodNs = 2000 * net::kMsNs;
constexpr std::uint32_t kDrainMsMax = 3000;

class RunningServer final : public Server {
 public:
  RunningServer(std::unique_ptr<io::Io> io, Engine& engine, const Config& config, Options options,
                std::function<void(std::string)> fail)
      : io_(std::move(io)),
        options_(std::move(options)),
        leaderless_ns_(2 * std::uint64_t{config.election_timeout_ms} * net::kMsNs),
        host_(engine.listener_host()),
        on_notice_(config.on_notice),
        certificates_(options_.auth.files, config.on_notice),
        context_(*io_, options_, engine.node(), config.cluster_name),
        controller_(engine, *host_, context_.backend, options_, events(config, std::move(fail))),
        listener_(std::in_place, context_.loop, *host_, router_, context_.memory,
                  net::ListenerOptions{options_.connections_max, options_.needs_certificate,
                                       config.on_notice, options_.auth,
                                       [this] { return certificates_.context(); }}) {
    if (options_.name.empty()) options_.name = fmt::format("node-{}", engine.node().value());
    report();
  }

  /// The replica's last calls post jobs. They are dropped with the mailbox.
  ~RunningServer() override {
    controller_.stop();
    if (thread_.joinable()) {
      context_.mailbox.post([this] { stops_ = true; });
      thread_.join();
    }
    context_.backend.stop();
  }

  /// Returns what is wrong, or nothing.
  std::string start() {
    if (std::string problem = certificates_.start(); !problem.empty()) return problem;
    for (Url& url : options_.listen) {
      const auto socket = listeners::open_port(*io_, url.address(), "--listen-client-urls");
      if (!socket) return socket.error();
      url.port = io_->local_port(*socket);
      listener_->add_port(*socket, url.has_tls);
    }
    if (options_.advertised.empty()) options_.advertised = options_.listen;
    thread_ = std::thread([this] { run(); });
    controller_.start();
    return {};
  }

  const std::vector<Url>& urls() const override { return options_.listen; }

  std::string metrics() override {
    const Promise<std::string> promise;
    Future<std::string> text = promise.future();
    context_.mailbox.post([this, promise] {
      promise.set(metrics_text(context_, router_, serves_, listener_->connection_count()));
    });
    return text.wait_for(2000) ? text.get() + node_metrics_text(controller_.engine(), *host_) : "";
  }

  void drain() override {
    const Promise<bool> promise;
    const Future<bool> drained = promise.future();
    context_.mailbox.post([this, promise] {
      drained_ = promise;
      leave_service();
    });
    (void)drained.wait_for(kDrainMsMax);
  }

 private:
  Controller::Events events(const Config& config, std::function<void(std::string)> fail) {
    return {.on_notice =
                [tell = config.on_notice](const Notice& notice) {
                  if (tell) tell(notice);
                },
            .on_caught_up =
                [this] {
                  context_.mailbox.post([this] {
                    context_.has_caught_up = true;
                    look_for_leader();
                    report();
                  });
                },
            .on_out_of_service = [this] { context_.mailbox.post([this] { leave_service(); }); },
            .on_failure = std::move(fail)};
  }

  void report() {
    ListenerReport report = conditions_of(context_, serves_);
    certificates_.add_conditions(report);
    host_->report_conditions(report);
    review_fsync();
  }

  /// The store is weak only by the node's option. That applies again after `sluice config unset`.
  void review_fsync() {
    const bool is_weak = !host_->fsync().state_is_always;
    if (std::exchange(is_weak_, is_weak) || !is_weak || !on_notice_) return;
    on_notice_({Notice::Level::kWarning, "options",
                "without --fsync always, a power failure can give the same revisions to other "
                "writes: restart all clients of etcd's API after one. With 'sluice config set "
                "fsync=POLICY', the store stays durable under every policy"});
  }

  void leave_service() {
    serves_ = false;
    report();
    listener_->drain();
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "etcd-clients");
    plan_tick();
    for (settle(); !stops_; settle()) context_.loop.wait();
    listener_->stop();
    context_.loop.end();
    listener_.reset();
  }

  /// Does the batched work of a round. Output frees memory, for which other answers may wait.
  void settle() {
    context_.facts = context_.backend.facts();
    context_.loop.run_jobs();
    do {
      router_.settle();
    } while (listener_->settle());
    if (drained_ && listener_->connection_count() == 0) std::exchange(drained_, {})->set(true);
  }

  void plan_tick() {
    context_.loop.at(io_->now_ns() + kTickNs, [this] { on_tick(); });
  }

  void on_tick() {
    plan_tick();
    look_for_leader();
    probe();
    report();
    context_.backend.tick();
    router_.tick();
    listener_->tick();
  }

  /// A change of the leader takes less than the time that this waits.
  void look_for_leader() {
    const AnyReplica* const replica = context_.backend.replica();
    if (leader_seen_ns_ == 0 || (replica != nullptr && replica->status().leader != kNoNode))
      leader_seen_ns_ = io_->now_ns();
    context_.is_leaderless = is_stuck_ || io_->now_ns() - leader_seen_ns_ > leaderless_ns_;
  }

  /// A node can have a leader and still apply nothing, for example with a full disk. Its watches
  /// would look like those of a store in which nothing changes.
  void probe() {
    const bool matters = is_stuck_ || router_.watches().count() > 0;
    if (!matters || is_probing_ || io_->now_ns() < probe_again_ns_) return;
    is_probing_ = true;
    context_.backend.replica()->visit(
        /*linearizable=*/true, [this](Result<const StateMachine*> machine) {
          context_.mailbox.post([this, is_late = !machine && machine.error() == Errc::kTimeout] {
            is_probing_ = false;
            is_stuck_ = is_late;
            probe_again_ns_ = is_late ? 0 : io_->now_ns() + kProbePeriodNs;
          });
        });
  }

  const std::unique_ptr<io::Io> io_;
  Options options_;
  const std::uint64_t leaderless_ns_;
  const std::shared_ptr<ListenerHost> host_;
  const std::function<void(const Notice&)> on_notice_;  // may be empty
  auth::PortCertificates certificates_;
  Context context_;
  Controller controller_;
  Router router_{context_, controller_};
  std::optional<net::Listener> listener_;

  std::uint64_t leader_seen_ns_ = 0, probe_again_ns_ = 0;
  bool is_probing_ = false, is_stuck_ = false;
  bool serves_ = true, stops_ = false;
  bool is_weak_ = false;
  std::optional<Promise<bool>> drained_;
  std::thread thread_;
};

}  // namespace

std::expected<std::unique_ptr<Server>, std::string> Server::start(
    Engine& engine, const Config& config, Options options, std::function<void(std::string)> fail) {
  auto io = listeners::make_loop_io(config, config.busy_poll_us);
  if (!io) return std::unexpected(io.error());
  auto server = std::make_unique<RunningServer>(std::move(*io), engine, config, std::move(options),
                                                std::move(fail));
  if (std::string problem = server->start(); !problem.empty())
    return std::unexpected(std::move(problem));
  return server;
}

}  // namespace sluice::etcd::server
