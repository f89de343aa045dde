// The result of a benchmark, as a table for people and as JSON for scripts.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/config.h"
#include "tools/bench/timeline.h"
#include "tools/cli/histogram.h"
#include "tools/cli/json_fwd.h"
#include "tools/cli/svg_plot.h"
#include "tools/cli/version.h"
#include "tools/client/stage_report.h"

namespace sluice::tools {

/// The results of all consumers together.
struct ConsumedFigures {
  std::uint64_t entries = 0;  // received in the measured time
  Histogram latency_ns;       // from the moment when an entry was due until a consumer had it
  double cpu_us_per_entry = 0;
  std::uint64_t missed = 0;           // trimmed before a consumer came to them
  std::uint64_t unread = 0;           // one time-out after the end of the load
  std::uint64_t backlog_entries = 0;  // of each consumer, when it began
  /// Of the slowest consumer, if all reached the end of the logs while the load went on.
  std::optional<double> caught_up_s;
  std::optional<double> catch_up_entries_per_s;
};

/// Segments that the nodes prepared, by the origin of their files.
struct SegmentCounts {
  std::uint64_t created = 0;
  std::uint64_t recycled = 0;
};

struct BenchReport {
  // The settings.
  bool embedded = true;
  bool in_process = false;  // the client, with the node that leads; else it is one of the network
  std::uint32_t nodes = 3;
  std::uint32_t groups = 1;
  std::uint32_t shards = 1;         // of an embedded cluster
  std::uint64_t entry_bytes = 256;  // the mean, if they differ
  std::uint32_t outstanding = 256;
  std::uint64_t batch_bytes_max = 1u << 20;
  std::uint64_t segment_bytes = Config().segment_bytes;              // these three: of the nodes
  std::uint32_t writes_inflight_max = Config().writes_inflight_max;  // of an embedded cluster
  std::uint64_t inflight_bytes_max = Config().inflight_bytes_max;
  std::uint32_t busy_poll_us = Config().busy_poll_us;  // of an embedded cluster and of the client
  std::uint64_t retain_bytes = 256u << 20;             // if trims(); 0: all
  double rate = 0;                                     // 0: closed loop
  double seconds = 10;
  std::string interface = "session";  // or "writer", or "client", the low-level one
  bool checks_owner = false;
  double skew = 0;
  bool producers = false;
  std::string content = "random";  // or "json", or "payloads"
  std::string compression = "none";
  std::string fsync = "always";  // asked of an embedded cluster; then the weakest that applies
  std::string data_dir;          // of an embedded cluster
  std::string node_program;      // of an embedded cluster; empty: this program
  bool tmpfs = false;
  std::uint32_t clients = 1;
  std::uint32_t idle_connections = 0;  // clients that connect to each node, and then do nothing
  std::uint32_t consumers = 0;
  std::string consume_at = "leader";  // or "follower"
  std::uint64_t backlog_bytes = 0;
  bool scratch = false;                  // the load goes to scratch groups of a given cluster
  std::string entry_sizes;               // as the user wrote them; empty: not mixed
  std::string payloads;                  // the path of the user's own
  std::uint64_t client_batch_bytes = 0;  // 0: batch_bytes_max
  std::uint64_t linger_ns = 0;
  std::uint32_t commit_bytes = Config().commit_bytes;  // these two: of an embedded cluster
  std::uint32_t commit_wait_us = Config().commit_wait_us;

  // The results.
  std::map<std::uint32_t, std::string> fsync_by_node;  // empty text: the node did not answer
  bool groups_demand_always = false;                   // whatever the policies of their nodes
  std::string node_settings;              // of the main node of a given cluster: "commit-wait=2ms"
  std::string warm_up;                    // what was done before, for people
  bool recycled = false;                  // the nodes write into segments that they had before
  std::optional<SegmentCounts> segments;  // of all nodes of an embedded cluster, in measured_s
  std::uint64_t began_ns = 0;             // of the measurement, since 1970
  double measured_s = 0;
  std::uint64_t entries = 0;                   // acknowledged in measured_s
  std::optional<std::uint64_t> payload_bytes;  // of these; not set: each has entry_bytes
  Histogram latency_ns;
  Histogram owner_check_ns;
  std::vector<BenchSecond> timeline;
  std::uint64_t refused = 0;  // in the whole run
  std::uint64_t unknown = 0;
  std::uint64_t unsent = 0;  // open loop: were due, and the cluster was too far behind to send them
  std::optional<double> flushes_per_s;  // of the node that leads most groups, if it answered
  std::optional<double> entries_per_flush;
  std::optional<double> written_bytes_per_entry;  // with headers and padding
  StageCounts stages;                             // of the same node, while it was measured
  std::optional<double> cpu_us_per_entry;         // all nodes of an embedded cluster
  /// For a byte of payload, with zeros and cleaning. The mean of the nodes of an embedded cluster.
  std::optional<double> written_bytes_per_byte;
  double client_cpu_us_per_entry = 0;
  ConsumedFigures consumed;
  bool verified = false;   // what was acknowledged was read back from all nodes, equal
  bool not_equal = false;  // an entry is missing or wrong; else the problem is another one
  std::uint64_t verified_entries = 0;  // compared, over all nodes
  std::uint64_t trimmed = 0;           // acknowledged, and gone by intention before that
  std::string problem;                 // why the figures do not count; empty: they do
  std::string refusal;                 // why entries were refused: the last reason
  bool interrupted = false;            // a signal ended the measurement
  BuildInfo build;                     // of the program that measured
  MachineInfo machine;
  std::string date;  // "2026-12-19T23:40:13Z", of the start

  [[nodiscard]] bool uses_session() const { return interface != "client"; }
  /// True if the load is an open loop, and the cluster has taken it.
  [[nodiscard]] bool keeps_up() const;
  /// True if the groups belong to the benchmark, which then trims them.
  [[nodiscard]] bool trims() const { return embedded || scratch; }
  [[nodiscard]] std::uint64_t sent_batch_bytes_max() const {
    return client_batch_bytes != 0 ? client_batch_bytes : batch_bytes_max;
  }
  /// The clients that connect to each node.
  [[nodiscard]] std::uint32_t all_clients() const { return clients + idle_connections + consumers; }
  [[nodiscard]] double entries_per_s() const {
    return measured_s > 0 ? static_cast<double>(entries) / measured_s : 0;
  }
  /// The mean of the consumers.
  [[nodiscard]] double consumed_per_s() const {
    return measured_s > 0 ? static_cast<double>(consumed.entries) / consumers / measured_s : 0;
  }
  [[nodiscard]] double bytes_per_s() const {
    const auto bytes = static_cast<double>(payload_bytes.value_or(entries * entry_bytes));
    return measured_s > 0 ? bytes / measured_s : 0;
  }
};

/// Number of the form of bench_json(). It grows when a field changes its meaning.
inline constexpr std::uint32_t kBenchSchema = 2;

/// What to say when the disk of the nodes became full.
[[nodiscard]] std::string disk_full_text(const BenchReport& report);

/// Returns the latency that `share` of the entries do not exceed, in ms. Nothing if too few were
/// measured for one of them to lie above: p99 needs 100.
[[nodiscard]] std::optional<double> latency_ms(const Histogram& latency, double share);

/// Says where an acknowledged entry is under this policy.
[[nodiscard]] std::string durable_text(const std::string& fsync);

/// Lists the policy of each node. Returns an empty text if all have answered with that of the
/// report.
[[nodiscard]] std::string policies_text(const BenchReport& report);

/// The main settings, for people: "3 nodes", "1 group", ...
[[nodiscard]] std::vector<std::string> setting_texts(const BenchReport& report);

[[nodiscard]] Json bench_json(const BenchReport& report);
[[nodiscard]] std::string bench_table(const BenchReport& report);
/// The latency of each percentile, on an axis that gives each further nine the same room.
[[nodiscard]] Plot bench_plot(const BenchReport& report);
/// Sets the title and the axes of such a plot. Its x is "one in so many entries is slower".
void label_percentiles(Plot& plot, double one_in_max);

}  // namespace sluice::tools
