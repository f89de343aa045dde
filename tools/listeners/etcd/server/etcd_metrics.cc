#include "tools/listeners/etcd/server/etcd_metrics.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <span>

#include "tools/listeners/common/metrics_text.h"

namespace sluice::etcd::server {
namespace {

using listeners::MetricsText;

static_assert(kMethods.size() <= net::Traffic().methods.size());

/// `counts` has one more element than `bounds_ms`, for the values above all of them.
void add_buckets(MetricsText& out, const std::string& labels,
                 std::span<const std::uint64_t> bounds_ms, std::span<const std::uint64_t> counts,
                 double sum_s) {
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    const std::string bound =
        i < bounds_ms.size() ? fmt::format("{}", static_cast<double>(bounds_ms[i]) / 1e3) : "+Inf";
    out.sample(fmt::format(R"(_bucket{{{}{}le="{}"}})", labels, labels.empty() ? "" : ",", bound),
               count += counts[i]);
  }
  const std::string braced = labels.empty() ? "" : "{" + labels + "}";
  out.sample("_sum" + braced, fmt::format("{}", sum_s));
  out.sample("_count" + braced, count);
}

/// wire/README.md defines the buckets of a stage (StageBucket).
std::uint64_t middle_of(std::uint64_t bucket) {
  if (bucket < 32) return bucket;
  const std::uint64_t shift = bucket / 16 - 1;
  return (2 * (bucket - 16 * shift) + 1) << (shift - 1);
}

std::string_view grpc_type_of(Method method) {
  if (method == Method::kWatch || method == Method::kLeaseKeepAlive) return "bidi_stream";
  return method == Method::kSnapshot ? "server_stream" : "unary";
}

void add_calls(MetricsText& out, const net::Traffic& traffic) {
  std::vector<std::pair<std::string, const net::MethodTraffic*>> rows;  // by their labels
  std::uint64_t sent_bytes = 0;
  for (const MethodFacts& facts : kMethods) {
    if (!facts.refusal.empty() || facts.method == Method::kImport) continue;
    rows.emplace_back(
        fmt::format(R"(grpc_method="{}",grpc_service="{}",grpc_type="{}")", facts.name(),
                    facts.path.substr(1, facts.path.rfind('/') - 1), grpc_type_of(facts.method)),
        &traffic.methods[std::to_underlying(facts.method)]);
    sent_bytes += rows.back().second->sent_bytes;
  }
  out.counter("etcd_network_client_grpc_received_bytes_total", traffic.received_bytes,
              "Bytes of requests.");
  out.counter("etcd_network_client_grpc_sent_bytes_total", sent_bytes, "Bytes of responses.");
  out.family("grpc_server_started_total", "counter", "Calls that have begun.");
  for (const auto& [labels, row] : rows) out.sample("{" + labels + "}", row->started);
  out.family("grpc_server_handled_total", "counter", "Calls that have ended.");
  for (const auto& [labels, row] : rows) {
    // rate() misses the first errors unless their series was there before.
    for (std::size_t code = 0; code < (row->started > 0 ? kCodeNames.size() : 1); ++code)
      out.sample(fmt::format(R"({{grpc_code="{}",{}}})", kCodeNames[code], labels),
                 row->handled[code]);
  }
  out.family("grpc_server_handling_seconds", "histogram", "Time from a call to its answer.");
  for (const auto& [labels, row] : rows) {
    if (row->started == 0 || !labels.contains("unary")) continue;
    add_buckets(out, labels, net::MethodTraffic::kBoundsMs, row->durations,
                static_cast<double>(row->duration_sum_us) / 1e6);
  }
}

void add_consensus(MetricsText& out, const Context& context, const StoreFacts& facts) {
  const Backend& backend = context.backend;
  const ReplicaStatus log =
      backend.replica() != nullptr ? backend.replica()->status() : ReplicaStatus{};
  out.family("etcd_server_id", "gauge", "The id of this member, in hexadecimal.");
  out.sample(fmt::format(R"({{server_id="{:x}"}})", context.node.value()), 1);
  out.gauge("etcd_server_has_leader", log.leader != kNoNode && !context.is_leaderless,
            "1 if this node follows a leader, or leads.");
  out.gauge("etcd_server_is_leader", log.leader == context.node, "1 if this node leads the store.");
  out.counter("etcd_server_leader_changes_seen_total", facts.leader_changes,
              "Leaders since the start of this node.");
  out.counter("etcd_server_proposals_committed_total", log.commit_index.value(),
              "The commit index.");
  out.counter("etcd_server_proposals_applied_total", log.applied_index.value(),
              "The applied index.");
  out.gauge("etcd_server_proposals_pending", backend.pending_proposals.load(),
            "Writes that wait for their commit.");
  out.counter("etcd_server_proposals_failed_total", backend.failed_proposals.load(),
              "Writes that the log refused, or did not commit in time.");
}

}  // namespace

std::string etcd_metrics_text(const Context& context, MetricSources sources) {
  const StoreFacts facts = context.backend.facts();
  MetricsText out("");
  add_consensus(out, context, facts);
  if (context.has_caught_up) {  // Until then the store seems to grow, which would raise alerts.
    out.gauge("etcd_server_quota_backend_bytes", facts.quota_bytes, "The quota of the store.");
    out.gauge("etcd_mvcc_db_total_size_in_bytes", facts.db_size_bytes(),
              "The size that the quota limits.");
    out.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", facts.db_size_bytes(),
              "The same: it includes no free space.");
    out.gauge("etcd_debugging_mvcc_keys_total", facts.key_count, "Keys that exist.");
    out.gauge("etcd_debugging_mvcc_current_revision", facts.revision, "The store's revision.");
    out.gauge("etcd_debugging_mvcc_compact_revision", facts.compact_revision,
              "That of the last compaction.");
  }
  out.gauge("etcd_debugging_mvcc_watcher_total", sources.watches->count(), "Watches on this node.");
  out.gauge("etcd_debugging_mvcc_slow_watcher_total", sources.watches->behind_count(),
            "Watches with unsent events.");
  out.counter("etcd_debugging_mvcc_events_total", context.counters.events_sent,
              "Events that were sent.");
  add_calls(out, *sources.traffic);
  return out.take();
}

std::string node_metrics_text(Engine& engine, const ListenerHost& host) {
  static constexpr std::array<std::uint64_t, 14> kBoundsMs{1,   2,   4,   8,    16,   32,   64,
                                                           128, 256, 512, 1024, 2048, 4096, 8192};
  if (!host.fsync().is_always) return {};  // The engine times writes, and not the flushes between.
  const Result<Figures> figures = engine.figures(1000);
  if (!figures) return {};
  std::array<std::uint64_t, kBoundsMs.size() + 1> counts{};
  double sum_s = 0;
  for (const auto& [key, count] : figures->values(Figure::kStageCounts)) {
    if (key >> 16 != std::to_underlying(client::Stage::kDisk)) continue;
    const std::uint64_t ns = middle_of(key & 0xFFFF);
    const auto bucket = std::ranges::upper_bound(kBoundsMs, ns / net::kMsNs) - kBoundsMs.begin();
    counts[static_cast<std::size_t>(bucket)] += count;
    sum_s += static_cast<double>(ns) * static_cast<double>(count) / 1e9;
  }
  MetricsText out("");
  out.family("etcd_disk_wal_fsync_duration_seconds", "histogram",
             "Time of a write to the log, with its flush.");
  add_buckets(out, {}, kBoundsMs, counts, sum_s);
  return out.take();
}

std::string process_metrics_text() {
  MetricsText out("");
  std::int64_t virtual_pages = 0, resident_pages = 0;
  if (std::ifstream("/proc/self/statm") >> virtual_pages >> resident_pages)
    out.gauge("process_resident_memory_bytes", resident_pages * ::getpagesize(), "Memory in use.");
  out.family("process_cpu_seconds_total", "counter", "Processor time, of user and system.");
  out.sample("", fmt::format("{}", static_cast<double>(std::clock()) / CLOCKS_PER_SEC));
  return out.take();
}

}  // namespace sluice::etcd::server
