#include "tools/commands/serve.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/commands/etcd/access_flags.h"
#include "tools/commands/etcd/serve.h"
#include "tools/commands/etcd/store_flags.h"
#include "tools/listeners/common/sockets.h"
#include "tools/listeners/etcd/server/server.h"
#include "tools/node/huge_heap.h"
#include "wire/units.h"

namespace sluice::tools {
namespace {

using etcd::server::Url;

std::vector<Url> urls_of(std::string_view option, const std::vector<std::string>& texts) {
  constexpr std::size_t kUrlsMax = 16;
  if (texts.size() > kUrlsMax)
    throw UsageError(fmt::format("--{} takes at most {} URLs", option, kUrlsMax));
  std::vector<Url> urls;
  for (const std::string& text : texts) {
    const std::optional<Url> url = Url::parse(text);
    if (!url) {
      throw UsageError(
          fmt::format("--{}: \"{}\" is not http://HOST:PORT or https://HOST:PORT", option, text));
    }
    urls.push_back(*url);
  }
  return urls;
}

class EtcdService final : public NodeService {
 public:
  const char* summary() const override {
    return "Runs one node of a cluster, with ports for etcd clients. On SIGTERM and SIGINT it "
           "answers their calls first.";
  }

  void declare(OptionSet& options) override {
    options.list("listen-client-urls", listen_, "URL,...",
                 "addresses for etcd clients; https needs --tls-dir or --cert-file (default: "
                 "http://127.0.0.1:2379)");
    options.list("advertise-client-urls", advertised_, "URL,...",
                 "where etcd clients reach this node; they learn it from any node (default: "
                 "--listen-client-urls)");
    options.text("name", server_.name, "TEXT",
                 "name of this node in etcd's list of members (default: node-ID)");
    options.number("group", group_, {1, kGroupsMax - 1},
                   "group of the store, the same on all nodes. It is created if the cluster lacks "
                   "it, and refused if it has other data");
    options.size("quota-backend-bytes", quota_bytes_, {64u << 10, 1ull << 40},
                 "size of the store with its history, above which it refuses writes. The store "
                 "keeps the value of the last leader that had this option");
    store_flags_.declare(options);
    options.text("watch-progress-notify-interval", progress_interval_, "DURATION",
                 "time without events after which a watch with progress_notify hears the revision");
    access_flags_.declare(options);
    options.flag("client-cert-auth", server_.needs_certificate,
                 "refuse etcd clients without the certificate of a user, also if the cluster is "
                 "not in the mode secure");
    options.flag("allow-open-node-port", allows_open_node_port_,
                 "accepted, because --open implies it");
    options.number("client-connections-max", server_.connections_max, {1, 1'000'000},
                   "connections of etcd clients; at most half the limit of open files");
    options.size("client-memory-bytes", server_.memory_bytes, {8u << 20, 1ull << 40},
                 "memory for the requests, watches and answers of etcd clients");
    options.size("snapshot-every", server_.snapshot_every_bytes, {4096, 1ull << 40},
                 "bytes of log after which the nodes write a snapshot of the store. Without this "
                 "option they grow with the store, up to half the quota, if the disk has room");
  }

  void prepare(const OptionSet& options, Config& config) override {
    server_.group = GroupId(group_);
    server_.quota_bytes = options.given("quota-backend-bytes") ? quota_bytes_ : 0;
    server_.snapshot_interval_grows = !options.given("snapshot-every");
    if (server_.name.size() > 255) throw UsageError("--name has at most 255 bytes");
    access_flags_.prepare(server_);
    resolve_urls(config);
    for (const Url& url : server_.listen)
      config.listener_ports.push_back({url.address(), server_.needs_certificate});
    const auto interval_ns = ns_in(progress_interval_);
    if (interval_ns.value_or(0) < 100'000'000) {
      throw UsageError(fmt::format(
          "--watch-progress-notify-interval: \"{}\" is not a time from 100ms on, such as 5s or 10m",
          progress_interval_));
    }
    server_.progress_interval_ns = *interval_ns;
    server_.connections_max =
        listeners::connections_that_fit(server_.connections_max, /*descriptors_each=*/1);
    store_flags_.prepare(options, server_, config);
    if (!options.given("auto-compaction-retention"))
      options.refuse_unused({"auto-compaction-mode"}, "without --auto-compaction-retention");
  }

  void start(const Node& node) override {
    grow_heap_ahead();
    server_.data_dir = node.config.data_dir;
    auto started = etcd::server::Server::start(node.engine, node.config, server_, node.fail);
    if (!started) throw Failure(started.error());
    running_ = std::move(*started);
    for (const Url& url : running_->urls()) {
      Notice notice(Notice::Level::kInfo, "etcd", "takes etcd's clients at " + url.text());
      notice.numbers = {{"port", url.port}};
      node.config.on_notice(notice);
    }
  }

  std::string metrics() override { return running_->metrics(); }
  void drain() noexcept override { running_->drain(); }
  void stop() noexcept override { running_.reset(); }

 private:
  void resolve_urls(const Config& config) {
    if (listen_.empty()) listen_ = {"http://127.0.0.1:2379"};
    server_.listen = urls_of("listen-client-urls", listen_);
    server_.advertised = urls_of("advertise-client-urls", advertised_);
    for (const Url& url : server_.listen) {
      if (url.has_tls && config.tls_dir.empty() && server_.auth.files.chain.empty())
        throw UsageError(url.text() +
                         " needs --tls-dir or --cert-file, with a certificate that names the host");
      if (!url.has_tls && server_.needs_certificate)
        throw UsageError(
            "--client-cert-auth needs https in --listen-client-urls, and so does "
            "--trusted-ca-file");
    }
    if (!server_.auth.files.chain.empty() && std::ranges::none_of(server_.listen, &Url::has_tls))
      throw UsageError("--cert-file needs https in --listen-client-urls");
    for (const Url& url : advertised_.empty() ? server_.listen : server_.advertised) {
      if (url.is_wildcard() || (url.port == 0 && !advertised_.empty())) {
        throw UsageError(fmt::format(
            "clients cannot connect to {}: name this machine in --advertise-client-urls",
            url.text()));
      }
    }
  }

  etcd::server::Options server_;
  AccessFlags access_flags_;
  StoreFlags store_flags_;
  std::vector<std::string> listen_, advertised_;
  std::uint32_t group_ = server_.group.value();
  std::uint64_t quota_bytes_ = std::uint64_t{2} << 30;
  bool allows_open_node_port_ = false;
  std::string progress_interval_ = "10m";
  std::unique_ptr<etcd::server::Server> running_;
};

}  // namespace

std::unique_ptr<Command> make_etcd_serve_command() {
  return make_serve_command_with(std::make_unique<EtcdService>());
}

}  // namespace sluice::tools
