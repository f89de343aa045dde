// sluice redis serve: a node with its Redis.
#include "tools/commands/serve.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>

#include "tools/cli/errors.h"
#include "tools/commands/redis/commands.h"
#include "tools/commands/redis/node_tls.h"
#include "tools/commands/redis/redis_options.h"
#include "tools/commands/redis/sentinel_options.h"
#include "tools/listeners/common/sockets.h"
#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/cluster.h"
#include "tools/listeners/redis/error.h"
#include "tools/listeners/redis/log/reserve.h"
#include "tools/listeners/redis/service.h"
#include "tools/node/directory.h"

namespace sluice::tools {
namespace {

bool is_only_local(const char* option, const std::string& address) try {
  return std::ranges::all_of(redis::resolve(address), &redis::Address::is_loopback);
} catch (const redis::Error& error) {
  throw UsageError(fmt::format("--{}: {}", option, error.what()));
}

class RedisService final : public NodeService {
 public:
  const char* summary() const override {
    return "Runs one node of a cluster with its Redis. Clients connect to any node. Unlike 'sluice "
           "serve', it never spreads leaders, and the default of --busy-poll-us is 0.";
  }

  void declare(OptionSet& options) override {
    options.text("redis-listen", service_.proxy.listen, "HOST:PORT",
                 "address for Redis clients (default: " + service_.proxy.listen + ")");
    redis_.declare(options);
    sentinel_options_.declare(options);
    options.text("redis-tls-dir", tls_dir_, "DIR",
                 "directory with tls.crt and tls.key: clients must then use TLS. It may be that of "
                 "--tls-dir");
    options.flag("redis-tls-verify-clients", verifies_clients_,
                 "clients must show a certificate that ca.crt in --redis-tls-dir trusts");
    options.text("redis-forward-listen", service_.proxy.forward_listen, "HOST:PORT",
                 "address for the clients that other nodes forward (default: the host of --listen, "
                 "and any free port)");
    options.text("redis-forward-address", service_.forward_address, "HOST:PORT",
                 "where other nodes reach --redis-forward-listen (default: its port, at the host "
                 "of this member)");
    options.flag("redis-allow-no-password", allows_no_password_,
                 "with --open: listen beyond loopback although a user of Redis needs no password");
    options.flag("redis-allow-open-cluster", allows_open_cluster_,
                 "accepted, because --open implies it");
    options.size("redis-snapshot-every", service_.replica.snapshot_every, {4096, kSizeMax},
                 "size of the log after which the nodes take a snapshot. Raise it for much data");
    options.size("redis-keep-bytes", service_.replica.keep_bytes, {0, kSizeMax},
                 "size of the log that stays before the newest snapshot");
    options.flag("redis-trust-snapshots", service_.trusts_snapshots,
                 "trim the log behind a snapshot that no Redis has loaded");
    options.number("redis-compare-ms", service_.compare_ms, {0, 604'800'000},
                   "shortest pause between two comparisons of the nodes' data, in milliseconds; 0: "
                   "none");
    options.number("redis-timeout-ms", service_.proxy.timeout_ms, {100, 3'600'000},
                   "how long a client waits for a majority or for a primary, in milliseconds. It "
                   "does not limit the wait during a repair");
  }

  void prepare(const OptionSet& options, Config& config) override {
    service_.group = redis_.group();
    service_.server = redis_.server();
    service_.server.directory = std::filesystem::absolute(config.data_dir) / "redis";
    service_.server.silence_ms_max = service_.proxy.silence_ms_max();
    service_.replica.timeout_ms = service_.proxy.timeout_ms;
    service_.replica.may_use_reserve = redis::may_use_reserve;
    service_.replica.version = redis::kFormatVersion;
    service_.proxy.cluster = redis::salted_digest(0, config.cluster_name);
    check_access(config);
    prepare_forwarding(config);
    sentinel_ = sentinel_options_.resolve(options, service_.proxy.listen);
    config.listener_ports.push_back({.address = service_.proxy.forward_listen});
    if (!sentinel_.listen.empty())
      config.listener_ports.push_back({sentinel_.listen, verifies_clients_});
    prepare_client_tls(config);
    ask_for_group(config);
    config.spread_leaders = false;  // each change of the leader closes all connections
    // Polling takes the processor from Redis and from the proxy.
    if (!options.given("busy-poll-us")) config.busy_poll_us = 0;
  }

  void start(const Node& node) override {
    const auto host = node.engine.listener_host();
    if (!node.config.tls_dir.empty()) use_node_tls(service_.proxy, node.config.tls_dir, host);
    const redis::Settings& settings = service_.server.settings;
    service_.proxy.connections_max =
        listeners::connections_that_fit(settings.clients_max, /*descriptors_each=*/2);
    service_.on_notice = service_.proxy.on_notice = node.config.on_notice;
    service_.is_stopping = node.is_stopping;
    service_.fail = node.fail;
    tell_of_settings();
    try {
      running_.emplace(node.engine, host, service_);
    } catch (const redis::Error& error) {
      throw Failure(error.what());
    }
    Notice notice(Notice::Level::kInfo, "redis",
                  fmt::format("takes Redis clients at {}:{}", redis::host_of(service_.proxy.listen),
                              running_->port()));
    notice.numbers = {{"port", running_->port()}};
    service_.on_notice(notice);
    if (!sentinel_.listen.empty()) start_sentinel(node, host);
  }

  std::string metrics() override { return running_->metrics(); }
  void drain() noexcept override {
    running_sentinel_.reset();  // first, so that it names no port that is closed
    running_->drain();
  }
  void stop() noexcept override {
    running_sentinel_.reset();
    running_.reset();
  }

 private:
  static constexpr std::uint64_t kSizeMax = std::uint64_t{1} << 50;

  void start_sentinel(const Node& node, const std::shared_ptr<ListenerHost>& host) try {
    if (sentinel_.master.port == 0) sentinel_.master.port = running_->port();
    sentinel_.others.erase(node.engine.node());
    // Redis' clients have half of the open files, so these get an eighth.
    sentinel_.connections_max = listeners::connections_that_fit(
        service_.server.settings.clients_max, /*descriptors_each=*/4);
    sentinel_.timeout_ms = service_.proxy.timeout_ms;
    sentinel_.admit = [this](redis::Fd socket) { running_->admit_own(std::move(socket)); };
    sentinel_.connected_nodes = [host] { return host->connected_nodes(); };
    sentinel_.on_notice = service_.on_notice;
    sentinel_.address_of = [this, host](NodeId member, std::function<bool()> is_stopping) {
      redis::Cluster cluster(host->client_options(), service_.group, service_.proxy.timeout_ms,
                             std::move(is_stopping));
      for (const client::Member& each : cluster.members().members) {
        if (each.node == member && each.state != client::Member::State::kRemoved)
          return each.address;
      }
      return std::string();
    };
    const std::uint16_t port = running_sentinel_.emplace(node.config, sentinel_).port();
    Notice notice(Notice::Level::kInfo, "redis_sentinel",
                  fmt::format("answers as a Sentinel for {} at {}:{}", sentinel_.name,
                              redis::host_of(sentinel_.listen), port));
    notice.numbers = {{"port", port}};
    service_.on_notice(notice);
  } catch (const redis::Error& error) {
    throw Failure(error.what());
  }

  /// The cluster's mode does not apply to Redis' clients, so even a secure cluster needs this
  /// check.
  void check_access(Config& config) const {
    const bool has_login = service_.server.settings.has_password || verifies_clients_;
    if (!is_only_local("redis-listen", service_.proxy.listen) && !has_login &&
        !(allows_no_password_ && config.open)) {
      throw UsageError(fmt::format(
          "--redis-listen {} is beyond loopback, and a user of Redis needs no password: set "
          "requirepass in --redis-config, or give --open and --redis-allow-no-password",
          service_.proxy.listen));
    }
    config.listener_ports.push_back({service_.proxy.listen, has_login});
  }

  void prepare_forwarding(const Config& config) {
    std::string& listen = service_.proxy.forward_listen;
    if (listen.empty()) listen = config.listen.substr(0, config.listen.rfind(':')) + ":0";
    (void)is_only_local("redis-forward-listen", listen);
    if (service_.forward_address.empty()) return;
    try {
      if (service_.forward_address.size() > PeerAddress::kBytesMax)
        throw redis::Error("it is too long");
      (void)redis::host_of(service_.forward_address);
    } catch (const redis::Error& error) {
      throw UsageError(fmt::format("--redis-forward-address: {}", error.what()));
    }
  }

  void prepare_client_tls(const Config& config) try {
    if (verifies_clients_ && tls_dir_.empty())
      throw UsageError("--redis-tls-verify-clients needs --redis-tls-dir");
    if (tls_dir_.empty()) return;
    service_.proxy.client_cipher = redis::make_client_ciphers(
        tls_dir_, verifies_clients_, [tell = config.on_notice](const std::string& text) {
          tell({Notice::Level::kWarning, "redis_certificate", text});
        });
    if (sentinel_.listen.empty()) return;
    // Another thread uses these.
    sentinel_.cipher = redis::make_client_ciphers(
        tls_dir_, verifies_clients_, [tell = config.on_notice](const std::string& text) {
          tell({Notice::Level::kWarning, "redis_certificate", "Sentinel's port: " + text});
        });
  } catch (const redis::Error& error) {
    throw UsageError(fmt::format("--redis-tls-dir: {}", error.what()));
  }

  /// Group 0 cannot serve, because an admin mark does not protect it.
  void ask_for_group(Config& config) const {
    const std::uint32_t groups = service_.group.value() + 1;
    if (config.groups >= groups) return;
    if (config.groups != 0) {
      throw UsageError(fmt::format("--groups must be at least {}, because Redis uses group {}",
                                   groups, groups - 1));
    }
    try {
      const DirectoryState directory = look_into_directory(config.data_dir);
      const bool lacks_group = directory.groups != 0 && directory.groups < groups;
      if (directory.node == kNoNode || lacks_group) config.groups = groups;
    } catch (const Failure&) {  // NOLINT(bugprone-empty-catch): the start says what is wrong
    }
  }

  void tell_of_settings() const {
    const redis::Settings& settings = service_.server.settings;
    if (!settings.ignored.empty()) {
      service_.on_notice({Notice::Level::kInfo, "redis_settings",
                          fmt::format("the node decides these settings of --redis-config: {}",
                                      fmt::join(settings.ignored, ", "))});
    }
    if (settings.skips_errors) {
      service_.on_notice(
          {Notice::Level::kWarning, "redis_skips_errors",
           "propagation-error-behavior is ignore: this node's Redis skips each write of the log "
           "that "
           "fails, and can then differ from the primary. Remove the setting after the recovery"});
    }
    if (service_.proxy.connections_max < settings.clients_max) {
      service_.on_notice(
          {Notice::Level::kInfo, "redis_settings",
           fmt::format(
               "takes {} Redis clients instead of {}: raise the limit of open files (ulimit -n)",
               service_.proxy.connections_max, settings.clients_max)});
    }
  }

  RedisOptions redis_;
  redis::ServiceOptions service_{.proxy = {.listen = "127.0.0.1:6379", .timeout_ms = 5000}};
  std::string tls_dir_;
  bool verifies_clients_ = false, allows_no_password_ = false, allows_open_cluster_ = false;
  SentinelOptions sentinel_options_;
  redis::sentinel::Options sentinel_;
  std::optional<redis::Service> running_;
  std::optional<redis::sentinel::Sentinel> running_sentinel_;
};

}  // namespace

std::unique_ptr<Command> make_redis_serve_command() {
  return make_serve_command_with(std::make_unique<RedisService>());
}

}  // namespace sluice::tools
