#include "tools/monitor/node_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "engine/metrics.h"
#include "tools/cli/json.h"
#include "tools/cli/usage.h"
#include "tools/monitor/page_generated.h"
#include "tools/monitor/process_metrics.h"

namespace sluice::tools {

NodeMonitor::NodeMonitor(const std::string& address, const Config& config,
                         std::vector<GroupId> offsets_groups)
    : config_(config),
      offsets_groups_(std::move(offsets_groups)),
      readiness_(std::uint64_t{10'000'000} * std::max(config.election_timeout_ms, 200u)),
      server_(address, [this](std::string_view path) { return answer(path); }) {
  config.on_notice(
      {Notice::Level::kInfo, "metrics", "the status page and /metrics are at " + server_.url()});
}

void NodeMonitor::watch(Engine& engine) {
  ClusterOptions cluster;
  cluster.cluster = {
      fmt::format("{}:{}", config_.listen.substr(0, config_.listen.rfind(':')), engine.port())};
  cluster.cluster_id = config_.cluster_name;
  cluster.login.tls_dir = config_.tls_dir;
  cluster.timeout_ms = 1000;
  feed_.emplace(cluster);
  cluster.timeout_ms = 5000;
  consumers_.emplace(cluster);
  engine_ = &engine;
}

HttpAnswer NodeMonitor::answer(std::string_view path) {
  if (path == "/kafka.json") return {200, kafka_.newest().json + "\n", "application/json"};
  if (path == "/metrics") return metrics();
  if (path == "/") return {200, kStatusPage, "text/html; charset=utf-8"};
  if (path == "/status.json" || path == "/groups.json") {
    if (engine_ == nullptr) return {503, fmt::format("{}\n", start_step())};
    return path == "/status.json" ? overview() : feed_->newest_groups();
  }
  if (path != "/livez" && path != "/readyz")
    return {404, "here are /, /metrics, /livez and /readyz\n"};
  const Readiness::Verdict verdict = look();
  const bool lives = figures_ || figures_.error() != Errc::kTimeout;
  return {(path == "/livez" ? lives : verdict.ready) ? 200 : 503, fmt::format("{}\n", verdict.why)};
}

/// However many requests come, the threads of the node are asked ten times a second at most.
Readiness::Verdict NodeMonitor::look() {
  constexpr std::uint64_t kFreshNs = 100'000'000;
  constexpr std::uint32_t kAnswerMsMax = 4000;
  Engine* const engine = engine_;
  if (engine == nullptr) return {false, start_step()};
  if (monotonic_ns() >= fresh_until_ns_) {
    figures_ = engine->figures(kAnswerMsMax);
    fresh_until_ns_ = monotonic_ns() + kFreshNs;
  }
  if (figures_) return readiness_.judge(*figures_);
  return {false,
          figures_.error() == Errc::kTimeout ? "has a thread that does not answer" : "stops"};
}

HttpAnswer NodeMonitor::metrics() {
  std::string text = single_metric("sluice_ready", "1 if /readyz says yes.", look().ready ? 1 : 0);
  text += kafka_.newest().metrics;
  text += service_.newest().metrics;
  text += archive_.newest().metrics;
  if (figures_) text += prometheus_text(*figures_);
  if (figures_) text += consumer_metrics(consumers());
  return {200, text + process_metrics(), kPrometheusType};
}

HttpAnswer NodeMonitor::overview() {
  HttpAnswer page = feed_->newest();
  if (page.status != 200) return page;
  (void)look();
  Json json = Json::parse(page.body);
  json["consumers"] = consumers_json(consumers());
  page.body = json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
  return page;
}

ConsumerReading NodeMonitor::consumers() {
  if (!figures_) return {};
  std::vector<GroupId> groups = offsets_groups_;
  const GroupId own(static_cast<std::uint32_t>(figures_->of(Figure::kOffsetsGroup)));
  if (own != GroupId(0) && std::ranges::count(groups, own) == 0) groups.push_back(own);
  return consumers_->newest(std::move(groups));
}

}  // namespace sluice::tools
