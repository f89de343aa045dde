// sluice bench: measures a cluster, its own or a given one, and checks that what was acknowledged
// is there.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "tools/bench/compare.h"
#include "tools/bench/payload.h"
#include "tools/bench/run.h"
#include "tools/bench/runs.h"
#include "tools/bench/scratch.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/json.h"
#include "tools/client/cluster_name.h"
#include "tools/commands/commands.h"
#include "tools/node/options.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

class Bench : public Command {
 public:
  const char* name() const override { return "bench"; }
  const char* summary() const override {
    return "Measures throughput and latency. Without --cluster it starts nodes on this machine. At "
           "the end it reads the acknowledged entries from every node and compares them. Ctrl-C "
           "ends the measurement and shows the results so far. Exit status 1 if an entry is "
           "missing or wrong, or if the figures are not valid: the disk became full, entries got "
           "no answer, or a signal came.";
  }
  void declare(OptionSet& options) override;
  int run(const OptionSet& options) override;

 private:
  void declare_cluster(OptionSet& options);
  void declare_load(OptionSet& options);
  void declare_consumers(OptionSet& options);
  void print(const std::vector<BenchReport>& runs, const Json& before) const;

  BenchSettings settings_;
  BenchReport& asked_ = settings_.report;
  std::uint32_t runs_ = 1;
  bool json_ = false;
  bool recycle_ = false;
  std::string plot_;
  std::string compare_;
};

void Bench::declare(OptionSet& options) {
  declare_cluster(options);
  declare_load(options);
  declare_consumers(options);
  options.number("runs", runs_, {1, 100},
                 "repeat the benchmark, each time with new nodes unless --cluster is given; shows "
                 "the median run, and the median, lowest and highest value of each figure");
  options.flag("json", json_, "print one JSON object instead of the table");
  options.text("plot", plot_, "FILE.svg", "also draw a plot of the latency percentiles");
  options.text("compare", compare_, "OLD.json",
               "also show the results of an earlier run, from its --json output");
}

void Bench::declare_cluster(OptionSet& options) {
  options.list("cluster", settings_.target.cluster, "HOST:PORT,...",
               "address of each node of the cluster to measure; without it, bench starts its own "
               "nodes");
  options.text("cluster-id", settings_.target.cluster_id, "NAME",
               "name of the cluster at --cluster; nodes of another cluster refuse the load "
               "(default: the name that the nodes at --cluster give)");
  settings_.target.login.declare(options);
  options.flag("scratch", asked_.scratch,
               "with --cluster: measure in new groups, and delete them at the end");
  options.number("nodes", asked_.nodes, {1, 7}, "number of nodes that bench starts");
  options.number("groups", asked_.groups, {1, 65'536},
                 "number of logs; each gets an equal part of the entries");
  options.number("shards", asked_.shards, {1, kNodeShardsMax},
                 "threads of each node that bench starts");
  options.text("fsync", asked_.fsync, "POLICY", fsync_help());
  options.text("data-dir", settings_.data_dir, "DIR",
               "directory on the disk to measure; bench creates the data of the nodes there and "
               "removes it at the end (default: /var/tmp, or the current directory)");
  options.size("batch-bytes-max", asked_.batch_bytes_max, {4096, 16u << 20},
               "largest batch, of the client and of the nodes that bench starts");
  options.size("segment-bytes", asked_.segment_bytes, {1u << 20, 2ull << 30},
               "size of a segment file of the nodes that bench starts; with more than two "
               "--shards the default is smaller");
  options.number("writes-inflight-max", asked_.writes_inflight_max, {1, 16},
                 "disk writes at the same time, of the nodes that bench starts");
  options.size("inflight-bytes-max", asked_.inflight_bytes_max, {1u << 16, 1ull << 40},
               "unacknowledged bytes to a follower, of the nodes that bench starts");
  options.number(
      "busy-poll-us", asked_.busy_poll_us, {0, 1'000},
      "how long a busy thread polls for work at most before it sleeps, in microseconds; for the "
      "client and the nodes that bench starts; 0: it sleeps at once");
  options.size(
      "retain", asked_.retain_bytes, {0, 1ull << 50},
      "bytes of the newest entries to keep; bench trims older entries during the load, like a log "
      "with a retention limit; 0: keeps all");
  options.flag("in-process", asked_.in_process,
               "run the first node and the load on one thread of this process, like a program that "
               "embeds a node; this node must lead every group");
  options.text(
      "node-program", asked_.node_program, "FILE",
      "start the nodes with this 'sluice', such as an older release (default: this program)");
  options.flag("keep", settings_.keep, "keep the data of the nodes");
  options.flag("force", settings_.force,
               "with --cluster: do not warn of groups that hold entries already");
}

void Bench::declare_load(OptionSet& options) {
  options.size("entry-bytes", asked_.entry_bytes, {BenchPayload::kHeaderBytes, 15u << 20},
               "size of an entry");
  options.choice(
      "content", asked_.content, {"random", "json"},
      "of the entries: random bytes, or events in JSON that lz4 shrinks about 2.7 times; "
      "with --compression the default is json");
  settings_.target.declare_compression(options);
  options.number("outstanding", asked_.outstanding, {1, 1'000'000},
                 "number of unanswered entries at any time; with --rate it is the limit, and the "
                 "default is 65536");
  options.real(
      "rate", asked_.rate, 1e8,
      "open loop: entries per second; latency counts from the moment when an entry is due; "
      "0: closed loop");
  options.real("seconds", asked_.seconds, 86'400, "duration of the measurement");
  options.real("warmup-seconds", settings_.warm_up_s, 3600,
               "duration of the load before the measurement. Without this option, the nodes that "
               "bench starts are first filled until they reuse segment files, for at most 30 s");
  options.flag("recycle", recycle_, "also fill the nodes first if --warmup-seconds is given");
  options.flag("producer", asked_.producers,
               "append with a producer and sequences, so that each entry lands once");
  options.number("clients", asked_.clients, {1, 10'000},
                 "clients that share the load, each with its own connections and producers");
  options.number("idle-connections", asked_.idle_connections, {0, 10'000},
                 "further clients that connect to each node, say hello and then do nothing");
}

void Bench::declare_consumers(OptionSet& options) {
  options.number("consumers", asked_.consumers, {0, 1'000},
                 "readers beside the load, on up to 64 threads; each reads all entries of all "
                 "groups, and measures the latency from the append until it has the entry");
  options.choice("consume-at", asked_.consume_at, {"leader", "follower"},
                 "the node that the consumers read from");
  options.size(
      "backlog", asked_.backlog_bytes, {0, 1ull << 48},
      "the consumers and the measurement begin when the load has appended this many bytes, "
      "so that they first read old entries; --retain is twice as much by default");
}

int Bench::run(const OptionSet& options) {
  if (settings_.target.cluster.empty()) {
    if (options.given_here("tls-dir"))
      throw UsageError("--tls-dir needs --cluster: the nodes that bench starts have no TLS");
    settings_.target.login = {};
  }
  // A file that all commands share must not turn this into a load on somebody's cluster.
  asked_.embedded = !options.given_here("cluster");
  asked_.scratch &= !asked_.embedded;
  if (!asked_.embedded) name_cluster(settings_.target);
  settings_.recycle = recycle_ || !options.given("warmup-seconds");
  // Several nodes share the cores of this machine: the scheduler places them better than pinning.
  // So it does with more threads than cores.
  settings_.pin =
      asked_.nodes == 1 && options.given("shards") && asked_.shards <= machine_info().cores;
  fit_to_shards(settings_, options.given("segment-bytes"));
  if (asked_.rate > 0 && !options.given("outstanding")) asked_.outstanding = 0;
  if (!options.given("retain"))
    asked_.retain_bytes = std::max(asked_.retain_bytes, 2 * asked_.backlog_bytes);
  asked_.compression = settings_.target.compression;
  if (asked_.compression != "none" && !options.given("content")) asked_.content = "json";
  check_settings(settings_);
  const Json before = compare_.empty() ? Json() : read_report(compare_);
  if (const std::string why = plot_.empty() ? "" : why_not_writable(plot_); !why.empty())
    throw UsageError(fmt::format("--plot: cannot write {} ({})", plot_, why));

  if (asked_.scratch)
    settings_.scratch = std::make_shared<ScratchGroups>(settings_.target, asked_.groups);
  const std::vector<BenchReport> runs = repeat_bench(std::move(settings_), runs_);
  const BenchReport& report = shown_run(runs);
  // First what cannot fail: a plot that cannot be written costs no figures.
  print(runs, before);
  if (!plot_.empty()) write_text_file(plot_, svg_of(bench_plot(report)));
  return report.problem.empty() ? kExitOk : kExitFailure;
}

void Bench::print(const std::vector<BenchReport>& runs, const Json& before) const {
  const BenchReport& report = shown_run(runs);
  Json now = bench_json(report);
  if (runs.size() > 1) {
    now["spread"] = spread_json(runs);
    for (const BenchReport& run : runs) now["runs"].push_back(bench_json(run));
  }
  if (json_) {
    if (!before.is_null()) now["compared"] = compare_json(before, now);
    fmt::print("{}\n", now.dump());
    return;
  }
  if (runs.size() > 1)
    fmt::print("the {} of {} runs:\n", report.problem.empty() ? "median" : "last", runs.size());
  fmt::print("{}", bench_table(report));
  if (runs.size() > 1) fmt::print("\n{}", spread_table(now["spread"]));
  if (!before.is_null()) fmt::print("\n{}", compare_table(before, now));
}

}  // namespace

std::unique_ptr<Command> make_bench_command() { return std::make_unique<Bench>(); }

}  // namespace sluice::tools
