#include "tools/bench/report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>

#include "tools/cli/json.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

/// x: one in how many is slower; y: ms.
std::vector<PlotPoint> latency_curve(const Histogram& latency) {
  std::vector<PlotPoint> curve;
  if (latency.count() == 0) return curve;
  const auto one_in_max = static_cast<double>(latency.count());
  for (double one_in = 1; one_in < one_in_max; one_in *= 1.2589254117941673)  // a tenth of a nine
    curve.push_back({one_in, ms_of(latency.percentile(1 - 1 / one_in))});
  curve.push_back({one_in_max, ms_of(latency.max())});
  return curve;
}

Json options_json(const BenchReport& report) {
  Json options;
  options["embedded"] = report.embedded;
  options["client"] = report.in_process ? "in-process" : "network";
  options["nodes"] = report.nodes;
  options["groups"] = report.groups;
  options["shards"] = report.embedded ? Json(report.shards) : Json();
  options["entry_bytes"] = report.entry_bytes;
  options["outstanding"] = report.outstanding;
  options["batch_bytes_max"] = report.batch_bytes_max;
  options["segment_bytes"] = report.embedded ? Json(report.segment_bytes) : Json();
  options["writes_inflight_max"] = report.embedded ? Json(report.writes_inflight_max) : Json();
  options["inflight_bytes_max"] = report.embedded ? Json(report.inflight_bytes_max) : Json();
  options["busy_poll_us"] = report.busy_poll_us;
  options["retain_bytes"] = report.trims() ? Json(report.retain_bytes) : Json();
  options["rate"] = report.rate > 0 ? Json(report.rate) : Json();
  options["seconds"] = report.seconds;
  options["producer"] = report.producers;
  options["fsync"] = report.fsync;
  options["data_dir"] = report.embedded ? Json(report.data_dir) : Json();
  // Null without the option, so that the report of an older version counts as measured alike.
  options["interface"] = report.uses_session() ? Json(report.interface) : Json();
  options["check_owner"] = report.checks_owner ? Json(true) : Json();
  options["skew"] = report.skew > 0 ? Json(report.skew) : Json();
  options["clients"] = report.clients > 1 ? Json(report.clients) : Json();
  options["idle_connections"] =
      report.idle_connections > 0 ? Json(report.idle_connections) : Json();
  options["content"] = report.content != "random" ? Json(report.content) : Json();
  options["compression"] = report.compression != "none" ? Json(report.compression) : Json();
  options["node_program"] = report.node_program.empty() ? Json() : Json(report.node_program);
  options["consumers"] = report.consumers > 0 ? Json(report.consumers) : Json();
  options["consume_at"] = report.consumers > 0 ? Json(report.consume_at) : Json();
  options["backlog_bytes"] = report.backlog_bytes > 0 ? Json(report.backlog_bytes) : Json();
  options["scratch"] = report.scratch ? Json(true) : Json();
  options["entry_sizes"] = report.entry_sizes.empty() ? Json() : Json(report.entry_sizes);
  options["payloads"] = report.payloads.empty() ? Json() : Json(report.payloads);
  options["client_batch_bytes"] =
      report.client_batch_bytes > 0 ? Json(report.client_batch_bytes) : Json();
  options["linger_us"] = report.linger_ns > 0 ? Json(report.linger_ns / 1000) : Json();
  const bool sets_bytes = report.embedded && report.commit_bytes != 0;
  const bool sets_wait = report.embedded && report.commit_wait_us != kCommitWaitAutomatic;
  options["commit_bytes"] = sets_bytes ? Json(report.commit_bytes) : Json();
  options["commit_wait_us"] = sets_wait ? Json(report.commit_wait_us) : Json();
  options["node_settings"] = report.node_settings.empty() ? Json() : Json(report.node_settings);
  return options;
}

std::string load_text(const BenchReport& report, std::string_view rate_unit) {
  std::string text = report.rate > 0
                         ? fmt::format("open loop of {}{}", with_commas(report.rate), rate_unit)
                         : fmt::format("closed loop of {} outstanding", report.outstanding);
  if (report.clients > 1) text += fmt::format(" from {} clients", report.clients);
  if (report.idle_connections > 0)
    text += " beside " + counted(report.idle_connections, "idle connection");
  return text;
}

std::string entries_text(const BenchReport& report) {
  std::string text = fmt::format(
      "{}, compression {}", report.payloads.empty() ? report.content : "from " + report.payloads,
      report.compression);
  if (!report.entry_sizes.empty()) text += ", sizes " + report.entry_sizes;
  if (report.written_bytes_per_entry)
    text += fmt::format("; a node writes {:.0f} bytes for each", *report.written_bytes_per_entry);
  return text;
}

std::string acknowledged_text(const std::string& fsync) {
  if (fsync == "always") return "on the stable storage of a majority";
  if (fsync == "never") return "in the memory of a majority; the operating system writes it later";
  return fmt::format("in the memory of a majority; synced at least every {}",
                     fsync.substr(fsync.find('=') + 1));
}

std::string segments_text(const SegmentCounts& segments) {
  if (segments.created + segments.recycled == 0)
    return "no node prepared one during the measurement";
  return fmt::format("{} recycled, {} new (all nodes, during the measurement)", segments.recycled,
                     segments.created);
}

std::string read_back_text(const BenchReport& report) {
  if (report.not_equal) return "NOT equal: " + report.problem;
  if (!report.verified) return "not known: " + report.problem;
  const std::string trimmed = report.trimmed == 0
                                  ? ""
                                  : fmt::format("; {} older ones were trimmed meanwhile",
                                                with_commas(static_cast<double>(report.trimmed)));
  return fmt::format("equal on all nodes ({} entries compared{})",
                     with_commas(static_cast<double>(report.verified_entries)), trimmed);
}

/// The left column of bench_table() is as wide as its longest name.
std::string row(std::string_view name, const std::string& value) {
  return fmt::format("  {:<22}{}\n", name, value);
}

struct Percentile {
  std::string_view title;  // in the table
  std::string_view key;    // in JSON
  double share;
};
constexpr Percentile kPercentiles[] = {{"latency p50", "p50", 0.5},
                                       {"        p90", "p90", 0.9},
                                       {"        p99", "p99", 0.99},
                                       {"        p99.9", "p999", 0.999},
                                       {"        p99.99", "p9999", 0.9999}};

std::string latency_rows(const Histogram& latency) {
  std::string rows;
  for (const Percentile& one : kPercentiles) {
    const std::optional<double> ms = latency_ms(latency, one.share);
    rows += row(one.title, ms ? fmt::format("{:.3f} ms", *ms)
                              : fmt::format("- (only {} measured)",
                                            latency.count() == 1
                                                ? "1 latency"
                                                : fmt::format("{} latencies", latency.count())));
  }
  return rows + row("        max",
                    latency.count() == 0 ? "-" : fmt::format("{:.3f} ms", ms_of(latency.max())));
}

/// Only what there is to tell.
std::string loss_rows(const BenchReport& report) {
  std::string rows;
  if (report.refused + report.unknown > 0)
    rows += row("not acknowledged",
                fmt::format("{} refused{}, {} without an answer", report.refused,
                            report.refusal.empty() ? "" : fmt::format(" ({})", report.refusal),
                            report.unknown));
  if (report.unsent > 0)
    rows += row("due but never sent", fmt::format("{}: the rate is too high for the cluster",
                                                  with_commas(static_cast<double>(report.unsent))));
  return rows;
}

Json known_json(const std::optional<double>& figure) { return figure ? Json(*figure) : Json(); }

Json percentiles_json(const Histogram& latency) {
  Json percentiles;
  for (const Percentile& one : kPercentiles)
    percentiles[std::string(one.key)] = known_json(latency_ms(latency, one.share));
  percentiles["max"] = latency.count() == 0 ? Json() : Json(ms_of(latency.max()));
  return percentiles;
}

/// The latencies in ns, each with its count.
Json histogram_json(const Histogram& latency) {
  Json pairs = Json::array();
  latency.for_each([&](std::uint64_t ns, std::uint64_t count) { pairs.push_back({ns, count}); });
  return pairs;
}

Json timeline_json(const std::vector<BenchSecond>& timeline) {
  Json seconds = Json::array();
  for (const BenchSecond& one : timeline) {
    seconds.push_back({{"second", seconds.size() + 1},
                       {"length_s", one.length_s},
                       {"entries_per_s", one.entries_per_s()},
                       {"p50_ms", one.latency ? Json(ms_of(one.latency->p50_ns)) : Json()},
                       {"p99_ms", one.latency ? Json(ms_of(one.latency->p99_ns)) : Json()},
                       {"max_ms", one.latency ? Json(ms_of(one.latency->max_ns)) : Json()}});
  }
  return seconds;
}

/// The rate of the whole run does not show a stall.
std::string slowest_second_row(const std::vector<BenchSecond>& timeline) {
  if (timeline.size() < 2) return "";
  const auto slowest = std::ranges::min_element(timeline, {}, &BenchSecond::entries_per_s);
  return row("slowest second",
             fmt::format("{} entries/s, in second {}", with_commas(slowest->entries_per_s()),
                         slowest - timeline.begin() + 1));
}

Json consumers_json(const BenchReport& report) {
  if (report.consumers == 0) return {};
  const ConsumedFigures& consumed = report.consumed;
  Json json;
  json["entries_per_s"] = report.consumed_per_s();
  json["end_to_end_ms"] = percentiles_json(consumed.latency_ns);
  json["histogram"] = histogram_json(consumed.latency_ns);
  json["cpu_us_per_entry"] = consumed.cpu_us_per_entry;
  json["entries"] = consumed.entries;
  json["missed"] = consumed.missed;
  json["unread"] = consumed.unread;
  json["backlog_entries"] = consumed.backlog_entries;
  json["caught_up_s"] = known_json(consumed.caught_up_s);
  json["catch_up_entries_per_s"] = known_json(consumed.catch_up_entries_per_s);
  return json;
}

std::string backlog_text(const BenchReport& report) {
  const ConsumedFigures& consumed = report.consumed;
  const double entry_mb = static_cast<double>(report.entry_bytes) / 1e6;
  const double backlog_mb = static_cast<double>(consumed.backlog_entries) * entry_mb;
  if (!consumed.caught_up_s || !consumed.catch_up_entries_per_s)
    return fmt::format("{:.1f} MB, not caught up while the load went on", backlog_mb);
  return fmt::format("{:.1f} MB, caught up after {:.2f} s, at {} entries/s ({:.1f} MB/s)",
                     backlog_mb, *consumed.caught_up_s,
                     with_commas(*consumed.catch_up_entries_per_s),
                     *consumed.catch_up_entries_per_s * entry_mb);
}

std::string consumers_table(const BenchReport& report) {
  if (report.consumers == 0) return "";
  const ConsumedFigures& consumed = report.consumed;
  std::string table = fmt::format(
      "{} of all entries, at the {}; latency is end to end, from the append to the consumer\n",
      counted(report.consumers, "consumer"), report.consume_at);
  table += row("entries/s of each", with_commas(report.consumed_per_s()));
  table += latency_rows(consumed.latency_ns);
  table += row("CPU per entry read", fmt::format("{:.2f} us", consumed.cpu_us_per_entry));
  if (report.backlog_bytes > 0) table += row("backlog", backlog_text(report));
  if (consumed.missed + consumed.unread > 0) {
    table += row("too slow",
                 fmt::format("{} entries were trimmed unread, and {} were left at the end; the "
                             "latencies leave them out",
                             with_commas(static_cast<double>(consumed.missed)),
                             with_commas(static_cast<double>(consumed.unread))));
  }
  return table;
}

}  // namespace

bool BenchReport::keeps_up() const {
  // The answers of one group commit come together, and it can wait for 100 ms.
  constexpr double kCommitSMax = 0.11, kShareMin = 0.97;
  const double late_s = std::min(ms_of(latency_ns.percentile(0.99)) / 1e3, kCommitSMax);
  return rate > 0 && refused + unknown + unsent == 0 &&
         static_cast<double>(entries + 1) >= rate * (kShareMin * measured_s - late_s);
}

std::string disk_full_text(const BenchReport& report) {
  if (!report.embedded)
    return "the disks of the cluster became full: trim logs, or free some space";
  return fmt::format(
      "the disk of {} became full: free some space, name another --data-dir, or keep less "
      "(--retain)",
      std::filesystem::path(report.data_dir).parent_path().string());
}

std::optional<double> latency_ms(const Histogram& latency, double share) {
  constexpr double kRounding = 1e-6;
  const double above = static_cast<double>(latency.count()) * (1 - share);
  if (above < 1 - kRounding) return {};
  return ms_of(latency.percentile(share));
}

std::string durable_text(const std::string& fsync) {
  if (fsync == "always") return "on the stable storage of a majority before the acknowledgement";
  if (fsync == "never") return "in the memory of a majority; the operating system writes it later";
  constexpr std::string_view kPrefix = "interval=";
  return fmt::format("in the memory of a majority; on stable storage at least every {}",
                     fsync.starts_with(kPrefix) ? fsync.substr(kPrefix.size()) : fsync);
}

std::string policies_text(const BenchReport& report) {
  std::string text;
  bool differs = false;
  for (const auto& [node, policy] : report.fsync_by_node) {
    differs |= policy != report.fsync;
    text += fmt::format("{}node {} {}", text.empty() ? "" : ", ", node,
                        policy.empty() ? "not known" : policy);
  }
  if (!differs) return "";
  return text +
         (report.groups_demand_always ? "; the groups demand always" : "; the weakest counts");
}

std::vector<std::string> setting_texts(const BenchReport& report) {
  const bool differ = !report.entry_sizes.empty() || !report.payloads.empty();
  std::vector<std::string> texts = {
      counted(report.nodes, "node") + (report.embedded ? " on this machine" : ""),
      counted(report.groups, report.scratch ? "scratch group" : "group"),
      fmt::format("entries of {} bytes{}", report.entry_bytes, differ ? " on average" : ""),
      load_text(report, " entries/s")};
  if (report.skew > 0) texts.push_back(fmt::format("skew {:g}", report.skew));
  if (report.client_batch_bytes != 0)
    texts.push_back("batches of " + size_text(report.client_batch_bytes));
  if (report.linger_ns != 0)
    texts.push_back(fmt::format("linger {:g} ms", ms_of(report.linger_ns)));
  if (report.embedded && report.commit_bytes != 0)
    texts.push_back("commits of " + size_text(report.commit_bytes));
  if (report.embedded && report.commit_wait_us != kCommitWaitAutomatic)
    texts.push_back(fmt::format("commit wait {:g} ms", report.commit_wait_us / 1e3));
  texts.push_back("fsync " + report.fsync);
  return texts;
}

Json bench_json(const BenchReport& report) {
  const Histogram& latency = report.latency_ns;
  Json json;
  json["schema"] = kBenchSchema;
  json["version"] = report.build.version;
  json["commit"] = report.build.commit;
  json["date"] = report.date;
  json["host"] = report.machine.host;
  json["kernel"] = report.machine.kernel;
  json["cores"] = report.machine.cores;
  json["mode"] = report.rate > 0 ? "open" : "closed";
  json["entries_per_s"] = report.entries_per_s();
  json["bytes_per_s"] = report.bytes_per_s();
  json["latency_ms"] = percentiles_json(latency);
  Json& curve = json["latency_curve"] = Json::array();
  for (const PlotPoint& point : latency_curve(latency))
    curve.push_back({{"share", 1 - 1 / point.x}, {"ms", point.y}});
  json["histogram"] = histogram_json(latency);
  json["check_owner_ms"] = report.checks_owner ? percentiles_json(report.owner_check_ns) : Json();
  json["timeline"] = timeline_json(report.timeline);
  json["flushes_per_s"] = known_json(report.flushes_per_s);
  json["entries_per_flush"] = known_json(report.entries_per_flush);
  json["written_bytes_per_entry"] = known_json(report.written_bytes_per_entry);
  json["written_bytes_per_byte"] = known_json(report.written_bytes_per_byte);
  json["stages"] = stages_json(report.stages);
  json["cpu_us_per_entry"] = known_json(report.cpu_us_per_entry);
  json["client_cpu_us_per_entry"] = report.client_cpu_us_per_entry;
  json["consumers"] = consumers_json(report);
  json["warm_up"] = report.warm_up;
  json["recycled"] = report.recycled;
  json["segment_files"] = report.segments ? Json{{"new", report.segments->created},
                                                 {"recycled", report.segments->recycled}}
                                          : Json();
  json["durable"] = durable_text(report.fsync);
  Json& policies = json["fsync_by_node"] = Json::object();
  for (const auto& [node, policy] : report.fsync_by_node)
    policies[std::to_string(node)] = policy.empty() ? Json() : Json(policy);
  json["groups_demand_always"] = report.groups_demand_always;
  json["tmpfs"] = report.tmpfs;
  json["verified"] = report.verified;
  json["verified_entries"] = report.verified_entries;
  json["trimmed_entries"] = report.trimmed;
  json["interrupted"] = report.interrupted;
  json["problem"] = report.problem.empty() ? Json() : Json(report.problem);
  json["entries"] = report.entries;
  json["refused"] = report.refused;
  json["unknown"] = report.unknown;
  json["unsent"] = report.unsent;
  json["began_ms"] = report.began_ns / 1'000'000;
  json["measured_s"] = report.measured_s;
  json["options"] = options_json(report);
  return json;
}

std::string bench_table(const BenchReport& report) {
  const std::string nodes_cpu = report.cpu_us_per_entry
                                    ? fmt::format("all nodes {:.2f} us", *report.cpu_us_per_entry)
                                    : "nodes not known";
  std::string table =
      fmt::format("{}, {:.1f} s\n", fmt::join(setting_texts(report), ", "), report.measured_s);
  table += row("entries/s", with_commas(report.entries_per_s()));
  table += row("payload MB/s", fmt::format("{:.1f}", report.bytes_per_s() / 1e6));
  table += latency_rows(report.latency_ns);
  table += slowest_second_row(report.timeline);
  table += row("flushes/s", fmt::format("{} (on the node that leads most groups)",
                                        report.flushes_per_s ? with_commas(*report.flushes_per_s)
                                                             : "not known"));
  table += row("entries per flush", report.entries_per_flush
                                        ? fmt::format("{:.1f}", *report.entries_per_flush)
                                        : "not known");
  if (report.written_bytes_per_byte)
    table += row("written per byte",
                 fmt::format("{:.2f} bytes on each node, with padding, zeros and cleaning",
                             *report.written_bytes_per_byte));
  table += row("CPU per entry",
               fmt::format("{}, client {:.2f} us", nodes_cpu, report.client_cpu_us_per_entry));
  if (!report.in_process)
    table += row("appended through", report.interface == "writer" ? "a fenced writer for each group"
                                     : report.uses_session()      ? "a session"
                                                                  : "the low-level client");
  if (!report.warm_up.empty()) table += row("warm-up", report.warm_up);
  if (report.segments) table += row("segment files", segments_text(*report.segments));
  if (report.content != "random" || report.compression != "none" || !report.entry_sizes.empty())
    table += row("entries", entries_text(report));
  if (!report.node_program.empty()) table += row("program of the nodes", report.node_program);
  if (!report.node_settings.empty()) table += row("settings of the nodes", report.node_settings);
  table += loss_rows(report);
  table += row("acknowledged when", acknowledged_text(report.fsync));
  if (const std::string policies = policies_text(report); !policies.empty())
    table += row("fsync differs", policies);
  table += row("read back", read_back_text(report));
  if (report.verified && !report.problem.empty()) table += row("PROBLEM", report.problem);
  table += stages_table(report.stages);
  if (report.checks_owner) {
    table += fmt::format("{} checks of the owner, one at a time\n{}",
                         with_commas(static_cast<double>(report.owner_check_ns.count())),
                         latency_rows(report.owner_check_ns));
  }
  table += consumers_table(report);
  if (report.tmpfs)
    table +=
        "  WARNING: the data directory is in memory (tmpfs): these figures say nothing about "
        "durable writes\n";
  return table;
}

void label_percentiles(Plot& plot, double one_in_max) {
  plot.title = "Latency of an append, by percentile";
  plot.x = {.label = "percentile", .logarithmic = true, .ticks = {{1, "0"}, {2, "50"}}};
  std::string nines = "9";
  for (double one_in = 10; one_in <= one_in_max; one_in *= 10) {
    const std::string after_point = nines.size() > 2 ? "." + nines.substr(2) : "";
    plot.x.ticks.push_back({one_in, nines.size() == 1 ? "90" : "99" + after_point});
    nines += '9';
  }
  plot.y = {.label = "latency (ms)", .logarithmic = true, .ticks = {}};
}

Plot bench_plot(const BenchReport& report) {
  Plot plot;
  plot.subtitle =
      fmt::format("{} nodes, {} groups, {} bytes, {}, fsync {}: {} entries/s", report.nodes,
                  report.groups, report.entry_bytes, load_text(report, "/s"), report.fsync,
                  with_commas(report.entries_per_s()));
  label_percentiles(plot, static_cast<double>(report.latency_ns.count()));
  plot.series.push_back({.name = report.consumers > 0 ? "acknowledged" : "",
                         .points = latency_curve(report.latency_ns),
                         .markers = false});
  if (report.consumed.latency_ns.count() > 0) {
    plot.series.push_back({.name = "consumed",
                           .points = latency_curve(report.consumed.latency_ns),
                           .markers = false});
  }
  return plot;
}

}  // namespace sluice::tools
