// sluice tune: finds the settings for this machine, or for a running cluster, by trying them.
#include <fmt/format.h>

#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>

#include "tools/bench/arguments.h"
#include "tools/bench/cluster.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/json.h"
#include "tools/cli/output_writer.h"
#include "tools/cli/sizes.h"
#include "tools/cli/svg_plot.h"
#include "tools/client/cluster_name.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"
#include "tools/tune/choice.h"
#include "tools/tune/disk_report.h"
#include "tools/tune/plot.h"
#include "tools/tune/report.h"
#include "tools/tune/run.h"
#include "tools/tune/settings_file.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

class Tune : public Command {
 public:
  const char* name() const override { return "tune"; }
  const char* summary() const override {
    return "Finds the best settings for this machine, or for a running cluster. It probes the "
           "disk, measures clusters of its own with different settings and loads, and writes the "
           "best settings to a file for --config. With --cluster it measures in scratch groups, "
           "and prints the 'sluice config set' for the best settings. It recommends no change that "
           "could be noise, and compares the fsync policies and the codecs of --compression. Exit "
           "status 1: no setting reaches --p99 or --rate. Ctrl-C ends the search with the best "
           "settings so far. Run nothing else on the machine meanwhile.";
  }
  void declare(OptionSet& options) override;
  int run(const OptionSet& options) override;

 private:
  void declare_cluster(OptionSet& options);
  void check(const OptionSet& options);
  void take_load(const OptionSet& options);
  void check_files(const OptionSet& options);
  void refuse_unused(const OptionSet& options) const;
  void tune_machine();
  void tune_cluster(std::uint32_t groups);
  /// Returns false if a signal ended the search.
  bool search(TuneRun& run);
  void apply();
  void write() const;

  std::string data_dir_;
  std::string p99_;
  bool throughput_ = false;
  std::uint64_t rate_ = 0;
  double seconds_ = 180;
  std::string out_ = "sluice.toml";
  std::string plot_;
  bool force_ = false;
  bool json_ = false;
  ClusterOptions cluster_;
  bool apply_ = false;
  std::string apply_problem_;
  BenchArguments arguments_;
  BenchSettings load_;
  TuneReport report_;
};

void Tune::declare(OptionSet& options) {
  options.text("data-dir", data_dir_, "DIR",
               "directory on the disk to measure; tune creates the data of the nodes there and "
               "removes it at the end (default: /var/tmp, or the current directory)");
  options.text("p99", p99_, "DURATION",
               "choose the highest throughput with a p99 latency of at most this: 500us, 5ms, 1s");
  options.number(
      "rate", rate_, {1, 1'000'000'000},
      "choose the lowest latency with this many entries a second, which is then the load of "
      "each measurement; with --p99, both are targets");
  // The rate of bench can be 0, or have a fraction.
  options.unshare_unless("rate", [this](std::string_view rate) {
    return !throughput_ && parse_number(rate).value_or(0) > 0;
  });
  options.flag("throughput", throughput_, "choose the highest throughput (the default)");
  arguments_.declare_entries(options);
  options.number("nodes", report_.nodes, {1, kTuneNodesMax},
                 "number of nodes, all on this machine");
  options.number("shards", report_.shards, {0, kNodeShardsMax},
                 "threads of each node, and without --groups the number of groups (default 1; with "
                 "--cluster, that of its threads)");
  options.real("seconds", seconds_, 86'400, "duration of the whole search");
  options.text("out", out_, "FILE",
               "file for the settings (default sluice.toml, and none with --cluster); the plot "
               "gets the same name with .svg");
  options.text("plot", plot_, "FILE.svg", "another file for the plot");
  options.flag("force", force_, "overwrite existing files");
  options.flag("json", json_, "print one JSON object instead of the tables");
  declare_cluster(options);
}

void Tune::declare_cluster(OptionSet& options) {
  options.list("cluster", cluster_.cluster, "HOST:PORT,...",
               "search on this running cluster, in scratch groups. The trial settings count for "
               "all its groups, and expire by themselves. The fsync policies are compared only if "
               "it has no users' data. Not from a file");
  options.flag("apply", apply_,
               "with --cluster: give the best settings to the cluster, unless Ctrl-C ends the "
               "search. It never changes the fsync policy. Not from a file");
  // A file that all commands share must not turn this into a load on somebody's cluster.
  for (const char* name : {"cluster", "apply"}) options.command_line_only(name);
  options.text("cluster-id", cluster_.cluster_id, "NAME",
               "name of the cluster at --cluster; nodes of another cluster refuse the search "
               "(default: the name that the nodes at --cluster give)");
  cluster_.login.declare(options);
  cluster_.declare_timeout(options);
  for (const char* name : {"cluster-id", "tls-dir", "user", "password-file", "timeout-ms"})
    options.unshare_without(name, "cluster");
}

void Tune::check(const OptionSet& options) {
  if (report_.shards == 0) throw UsageError("--shards: choose at least 1");
  if (options.given("p99") && throughput_)
    throw UsageError("--p99 and --throughput: choose one of them");
  if (options.given("p99")) {
    const auto limit_ns = parse_duration(p99_);
    if (!limit_ns || *limit_ns == 0)
      throw UsageError(
          fmt::format("--p99: \"{}\" is not a duration: write 500us, 5ms or 1s", p99_));
    report_.goal.p99_ms_max = ms_of(*limit_ns);
  }
  if (options.given("rate") && throughput_)
    throw UsageError("--rate and --throughput: choose one of them");
  if (options.given("rate")) report_.goal.entries_per_s_min = static_cast<double>(rate_);
  if (seconds_ <= 0) throw UsageError("--seconds: choose more than 0");
  if (apply_ && cluster_.cluster.empty()) throw UsageError("--apply needs --cluster");
}

void Tune::take_load(const OptionSet& options) {
  arguments_.take_entries(options);
  load_ = arguments_.settings();
  const BenchReport& load = load_.report;
  report_.entry_bytes = load.entry_bytes;
  report_.entry_bytes_max = load_.entry_bytes_max();
  report_.has_own_content = options.given("payloads") || options.given("content");
  if (options.given("groups")) report_.groups = load.groups;
  const auto add = [this](const char* key, const Json& value) {
    report_.load_lines +=
        fmt::format("{} = {}\n", key, value.dump(-1, ' ', false, Json::error_handler_t::replace));
  };
  if (!load.payloads.empty()) add("payloads", fs::absolute(load.payloads).string());
  if (!load.entry_sizes.empty()) add("entry_sizes", load.entry_sizes);
  if (!load_.shapes) add("entry_bytes", load.entry_bytes);
  if (options.given("content")) add("content", load.content);
  if (options.given("compression")) add("compression", load.compression);
  if (load.skew > 0) add("skew", load.skew);
  if (load.clients > 1) add("clients", load.clients);
  if (load.consumers > 0) add("consumers", load.consumers);
  if (options.given("consume-at")) add("consume_at", load.consume_at);
}

void Tune::check_files(const OptionSet& options) {
  if (!cluster_.cluster.empty() && !options.given("out")) out_.clear();
  if (plot_.empty() && !out_.empty()) plot_ = fs::path(out_).replace_extension(".svg");
  if (plot_ == out_ && !out_.empty()) throw UsageError("--out and --plot name the same file");
  // Now and not after three minutes.
  for (const std::string& file : {out_, plot_})
    if (!force_ && !file.empty() && fs::exists(file))
      throw UsageError(fmt::format("{} exists: name another --out, or use --force", file));
  for (const std::string& file : {out_, plot_})
    if (const std::string why = file.empty() ? "" : why_not_writable(file); !why.empty())
      throw UsageError(
          fmt::format("cannot write {} ({}): name another --out or --plot", file, why));
}

void Tune::refuse_unused(const OptionSet& options) const {
  if (cluster_.cluster.empty()) {
    options.refuse_unused({"cluster-id", "tls-dir", "user", "password-file", "timeout-ms"},
                          "without --cluster");
    return;
  }
  options.refuse_unused({"data-dir", "nodes"}, "with --cluster");
  if (plot_.empty()) options.refuse_unused({"force"}, "without --out or --plot");
}

int Tune::run(const OptionSet& options) {
  check(options);
  take_load(options);
  check_files(options);
  refuse_unused(options);
  if (cluster_.cluster.empty()) {
    tune_machine();
  } else {
    tune_cluster(report_.groups != 0 || !options.given("shards") ? report_.groups : report_.shards);
  }
  write();
  if (!apply_problem_.empty()) throw Failure("--apply: " + apply_problem_);
  return is_met(report_) ? kExitOk : kExitFailure;
}

void Tune::tune_machine() {
  TuneRun run(report_, load_, data_dir_.empty() ? default_data_dir() : data_dir_, seconds_);
  run.probe_disk();
  if (!json_) fmt::print("{}", probe_table(run.report().disk, run.report().probes));
  flush_output();
  search(run);
}

void Tune::tune_cluster(std::uint32_t groups) {
  name_cluster(cluster_);
  report_.cluster = {.name = cluster_.cluster_id};
  bool has_ended = false;
  {
    TunedCluster cluster(cluster_, groups);
    TuneRun run(report_, load_, cluster, seconds_);
    has_ended = search(run);
  }
  const ClusterSettings settings = chosen_settings(report_);
  if (settings.empty()) return;
  report_.cluster->config_set = config_set_line(settings, cluster_);
  if (apply_ && has_ended) apply();
  if (apply_ && !has_ended)
    apply_problem_ = "nothing is applied, because a signal ended the search";
}

bool Tune::search(TuneRun& run) {
  if (!run.stopped()) run.search();
  report_ = run.report();
  const auto chosen = recommended(report_.results, report_.goal, report_.start());
  if (!chosen && run.stopped()) throw Failure("stopped by a signal before anything was measured");
  if (!chosen)
    throw Failure(run.problem().empty()
                      ? "there was not enough time for a measurement: give more --seconds"
                      : "nothing could be measured: " + run.problem());
  report_.chosen = *chosen;
  report_.codecs = run.compare_codecs(report_.results[report_.chosen].point);
  return !run.stopped();
}

/// A failure must not cost the results of the search.
void Tune::apply() try {
  Link link(cluster_);
  const auto outcome = change_settings(link, {.settings = chosen_settings(report_)});
  report_.cluster->applied = true;
  for (const NodeId node : outcome.late)
    fmt::print(stderr, "node {} gets the settings when it follows again\n", node.value());
} catch (const Failure& why) {
  apply_problem_ = why.what();
}

void Tune::write() const {
  // The files first: they are there even if standard output is full.
  if (!out_.empty()) write_text_file(out_, tune_toml(report_));
  if (!plot_.empty()) write_text_file(plot_, svg_of(tune_plot(report_)));
  if (json_) {
    fmt::print("{}\n", tune_json(report_).dump(-1, ' ', false, Json::error_handler_t::replace));
  } else {
    fmt::print("{}", tune_text(report_));
  }
  flush_output();
  if (!plot_.empty()) fmt::print(stderr, "wrote {}{}\n", out_.empty() ? "" : out_ + " and ", plot_);
}

}  // namespace

std::unique_ptr<Command> make_tune_command() { return std::make_unique<Tune>(); }

}  // namespace sluice::tools
