#include "tools/client/loop.h"

#include <fmt/format.h>
#include <time.h>

#include "engine/client/login.h"
#include "engine/io/make_io.h"
#include "tools/cli/errors.h"
#include "wire/check.h"

namespace sluice::tools {
namespace {

std::unique_ptr<io::Io> open_ring(std::uint64_t busy_poll_ns) {
  int error = 0;
  Result<std::unique_ptr<io::Io>> ring = io::make_io({.busy_poll_ns = busy_poll_ns}, error);
  if (ring) return std::move(*ring);
  throw Failure(io::explain_io_error(error));
}

}  // namespace

void ClusterOptions::declare_nodes(OptionSet& options) {
  options.list("cluster", cluster, "HOST:PORT,...",
               "addresses of the nodes; if one of them can be reached, it names the others");
  options.require("cluster");
  login.declare(options);
}

void ClusterOptions::declare(OptionSet& options) {
  declare_nodes(options);
  options.text("cluster-id", cluster_id, "NAME",
               "name of the cluster; other clusters are refused (default: the cluster of the first "
               "node that answers)");
}

void ClusterOptions::declare_for_changes(OptionSet& options) {
  declare_nodes(options);
  options.text(
      "cluster-id", cluster_id, "NAME",
      "name of the cluster, as in 'sluice serve'; nodes of another cluster refuse changes");
  options.require("cluster-id");
}

void ClusterOptions::declare_for_writers(OptionSet& options) {
  declare_nodes(options);
  options.text("cluster-id", cluster_id, "NAME",
               "name of the cluster, as in 'sluice serve'; nodes of another cluster refuse changes "
               "(default: the name that the nodes at --cluster give)");
}

void ClusterOptions::declare_timeout(OptionSet& options) {
  options.number("timeout-ms", timeout_ms, {1, 3'600'000},
                 "longest time for an operation, in milliseconds");
}

void ClusterOptions::declare_batch_bytes(OptionSet& options) {
  options.size("batch-bytes-max", batch_bytes_max, {4096, 16u << 20},
               "largest batch to send; an entry must fit in it; the cluster may allow less");
}

void ClusterOptions::declare_compression(OptionSet& options) {
  options.choice("compression", compression, {"none", "lz4", "zstd"},
                 "compress each batch; lz4 is faster, zstd saves more. Readers need no option. A "
                 "cluster from before version 0.3 needs 'sluice upgrade' first");
}

Codec codec_named(const std::string& name) {
  if (name == "none") return Codec::kNone;
  return name == "lz4" ? Codec::kLz4 : Codec::kZstd;
}

ClientLoop::ClientLoop(const ClusterOptions& options, client::Events& events)
    : events_(events),
      io_(open_ring(std::uint64_t{options.busy_poll_us} * 1'000)),
      waker_(io_->make_waker()),
      stop_([this] { waker_->wake(); }) {
  client::Options wanted;
  wanted.nodes = options.cluster;
  wanted.cluster_name = options.cluster_id;
  wanted.from_operator = options.from_operator;
  wanted.batch_bytes_max = options.batch_bytes_max;
  wanted.inflight_bytes_max = options.inflight_bytes_max;
  wanted.compression = codec_named(options.compression);
  wanted.credentials = options.login.credentials();
  if (const auto login = client::Login::open(wanted.credentials); !login)
    throw UsageError(login.error());
  while (clients_.size() < options.clients) {
    std::string what;
    Result<std::unique_ptr<client::Client>> made = client::Client::make(wanted, *io_, *this, what);
    if (!made) throw UsageError(fmt::format("--cluster: {}", what));
    if (!what.empty() && clients_.empty())
      fmt::print(stderr, "--cluster: {}; the other nodes are used\n", what);
    clients_.push_back(std::move(*made));
  }
  io_->wait_for_wake(wake_, *waker_);
}

ClientLoop::~ClientLoop() {
  closing_ = true;
  for (const auto& client : clients_) client->close();
  for (const auto& client : clients_) {
    while (!client->closed()) io_->run_once();
  }
  for (io::Completion* waiting : {&wake_, &tick_, &deadline_}) {
    io_->cancel(*waiting);
    while (waiting->pending()) io_->run_once();
  }
}

std::string ClientLoop::refusal() const {
  const std::string_view why = clients_.front()->last_refusal();
  return why.empty() ? "" : fmt::format(" ({})", why);
}

void ClientLoop::turn() {
  for (const auto& client : clients_) client->flush();
  io_->run_once();
}

void ClientLoop::on_wake(std::int32_t) {
  if (!closing_) io_->wait_for_wake(wake_, *waker_);
}

void ClientLoop::on_tick(std::int32_t) {
  if (!closing_ && tick_ms_ != 0)
    io_->timer(tick_, io_->now_ns() + std::uint64_t{tick_ms_} * 1'000'000);
}

void ClientLoop::on_deadline(std::int32_t) {
  if (closing_ || io_->now_ns() >= deadline_ns_) {
    deadline_ns_ = kNever;
  } else {
    io_->timer(deadline_, deadline_ns_);  // an earlier one was asked for meanwhile
  }
}

void ClientLoop::set_tick_ms(std::uint32_t tick_ms) {
  tick_ms_ = tick_ms;
  if (!tick_.pending()) on_tick(0);
}

void ClientLoop::wake_at(std::uint64_t deadline_ns) {
  if (deadline_ns >= deadline_ns_) return;
  deadline_ns_ = deadline_ns;
  if (deadline_.pending()) {
    io_->cancel(deadline_);
  } else {
    io_->timer(deadline_, deadline_ns);
  }
}

}  // namespace sluice::tools
