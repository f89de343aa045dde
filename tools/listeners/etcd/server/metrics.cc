#include "tools/listeners/etcd/server/metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>

namespace sluice::etcd::server {
namespace {

constexpr std::array<std::string_view, net::kCodeCount> kCodeNames{
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

class MetricsText {
 public:
  void family(std::string_view name, std::string_view type, std::string_view help) {
    name_ = name;
    fmt::format_to(std::back_inserter(text),
                   "# HELP sluice_etcd_{0} {1}\n# TYPE sluice_etcd_{0} {2}\n", name, help, type);
  }
  void sample(std::string_view suffix, std::string_view value) {
    fmt::format_to(std::back_inserter(text), "sluice_etcd_{}{} {}\n", name_, suffix, value);
  }
  void sample(std::string_view suffix, std::uint64_t value) {
    sample(suffix, std::to_string(value));
  }
  void gauge(std::string_view name, std::uint64_t value, std::string_view help) {
    family(name, "gauge", help);
    sample("", value);
  }
  void histogram(std::string_view name, const Latencies& latencies, std::string_view help) {
    family(name, "histogram", help);
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < Latencies::kBoundsUs.size(); ++i) {
      const double bound_s = static_cast<double>(Latencies::kBoundsUs[i]) / 1e6;
      sample(fmt::format("_bucket{{le=\"{}\"}}", bound_s), count += latencies.counts[i]);
    }
    sample("_bucket{le=\"+Inf\"}", count += latencies.counts.back());
    sample("_sum", fmt::format("{}", static_cast<double>(latencies.sum_ns) / 1e9));
    sample("_count", count);
  }

  std::string text;

 private:
  std::string_view name_;
};

}  // namespace

std::string metrics_text(const Context& context, const Router& router, bool serves,
                         std::size_t connection_count) {
  const auto count_of = [](std::int64_t number) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(number, 0));
  };
  const StoreFacts facts = context.backend.facts();
  MetricsText out;
  out.gauge("ready", serves && context.has_caught_up && facts.availability == Status::kOk,
            "1 if this node serves etcd's clients.");
  out.gauge("has_leader", !context.is_leaderless, "1 if this node knows the leader of the store.");
  out.gauge("revision", count_of(facts.revision), "The revision of the store.");
  out.gauge("compact_revision", count_of(facts.compact_revision), "That of the last compaction.");
  out.gauge("keys", count_of(facts.key_count), "Keys that exist.");
  out.gauge("leases", facts.lease_count, "Leases that exist.");
  out.gauge("size_bytes", facts.size_bytes, "The size of the store with its history.");
  out.gauge("quota_bytes", facts.quota_bytes, "The limit of that size.");
  out.gauge("full", facts.is_full, "1 while the alarm NOSPACE is raised.");
  out.gauge("connections", connection_count, "Connections of clients.");
  out.gauge("streams", router.stream_count(), "Streams of watches and of renewals.");
  out.gauge("watches", router.watches().count(), "Watches on this node.");
  out.gauge("watches_behind", router.watches().behind_count(), "Watches with unsent events.");
  out.gauge("client_memory_bytes", context.memory.used_bytes(), "Memory of requests and answers.");

  const Counters& counters = context.counters;
  out.family("requests_total", "counter", "Requests, by their method.");
  for (const MethodFacts& method : kMethods) {
    if (!method.refusal.empty()) continue;
    out.sample(fmt::format("{{method=\"{}\"}}", method.name()),
               counters.requests[std::to_underlying(method.method)]);
  }
  out.family("failures_total", "counter", "Calls that ended with an error, by its code.");
  for (std::size_t code = 1; code < kCodeNames.size(); ++code)
    out.sample(fmt::format("{{code=\"{}\"}}", kCodeNames[code]), counters.failures[code]);
  out.family("watch_events_total", "counter", "Events that were sent.");
  out.sample("", counters.events_sent);
  out.histogram("read_seconds", counters.reads, "Time from a read of keys to its answer.");
  out.histogram("write_seconds", counters.writes, "Time from a write to its answer.");
  return std::move(out.text);
}

}  // namespace sluice::etcd::server
