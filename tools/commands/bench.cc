// sluice bench: measures a cluster, its own or a given one, and checks that what was acknowledged
// is there.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tools/bench/compare.h"
#include "tools/bench/merge.h"
#include "tools/bench/named_groups.h"
#include "tools/bench/plots.h"
#include "tools/bench/rate_search.h"
#include "tools/bench/run.h"
#include "tools/bench/runs.h"
#include "tools/bench/scratch.h"
#include "tools/bench/sweep_report.h"
#include "tools/bench/trials.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/json.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/client/cluster_name.h"
#include "tools/commands/commands.h"
#include "tools/tune/users_data.h"

namespace sluice::tools {
namespace {

/// A path in a report need not be UTF-8.
void print_report(const Json& report) {
  fmt::print("{}\n", report.dump(-1, ' ', false, Json::error_handler_t::replace));
}

/// Gives each point its groups in a running cluster.
void choose_groups(Sweep& sweep) {
  const ClusterOptions target = sweep.points.front().settings.target;
  std::uint32_t count = 0;
  for (const SweepPoint& point : sweep.points)
    count = std::max(count, point.settings.report.groups);
  const std::string into = sweep.points.front().settings.into;
  const auto named = into.empty() ? std::vector<GroupId>() : named_groups(target, into);
  const auto scratch = into.empty() ? std::make_shared<ScratchGroups>(target, count) : nullptr;
  for (SweepPoint& point : sweep.points) {
    BenchSettings& settings = point.settings;
    settings.scratch = scratch;
    settings.groups = BenchGroups(named);
    if (!scratch) settings.report.groups = static_cast<std::uint32_t>(named.size());
  }
}

void name_cluster_of(Sweep& sweep) {
  ClusterOptions& first = sweep.points.front().settings.target;
  name_cluster(first);
  for (SweepPoint& point : sweep.points) point.settings.target.cluster_id = first.cluster_id;
}

/// Returns null if the sweep changes no setting of a running cluster.
std::unique_ptr<BenchTrials> trials_for(const Sweep& sweep) {
  const BenchSettings& first = sweep.points.front().settings;
  if (first.trial.empty()) return nullptr;
  BenchTrials::UsersData users_data;
  if (first.trial.contains(ClusterSetting::kFsync))
    users_data = [cluster = without_load(first.target)] { return users_data_in(cluster); };
  return std::make_unique<BenchTrials>(first.target, std::move(users_data));
}

/// `instead` gets the settings of the only point, and measures in place of this function.
void measure_all(Sweep& sweep, std::uint32_t runs,
                 const std::function<void(const BenchSettings&)>& instead = {}) {
  SweepPoint& first = sweep.points.front();
  const StopSignal stop([] {});  // for a signal that comes between two steps
  if (!first.settings.report.embedded) name_cluster_of(sweep);
  const std::unique_ptr<BenchTrials> trials = trials_for(sweep);
  if (!first.settings.report.embedded && !stop.stopped()) choose_groups(sweep);
  if (stop.stopped()) throw Stopped();
  for (SweepPoint& point : sweep.points) point.settings.stop = &stop;
  if (instead) {
    instead(first.settings);
  } else if (sweep.axes.empty()) {
    first.runs = repeat_bench(first.settings, runs);
  } else {
    run_sweep(sweep, runs, [&](const SweepPoint& point) {
      if (stop.stopped()) throw Stopped();
      return trials ? trials->measure(point.settings) : run_bench(point.settings);
    });
  }
  // The scratch groups are deleted now, because a slow reader of the output could keep them.
  for (SweepPoint& point : sweep.points) point.settings = {};
}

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
  void check_outputs() const;
  void show_runs(const Sweep& one_point, const Json& before) const;
  void show_sweep(const Sweep& sweep) const;
  [[nodiscard]] int find_rate(Sweep& one_point) const;
  void merge_saved(const OptionSet& options) const;
  void set_start(Sweep& sweep, const OptionSet& options) const;
  void compare_saved(const OptionSet& options) const;
  void draw(const std::vector<NamedReport>& reports) const;
  void draw_timeline(const std::vector<NamedReport>& reports) const;

  BenchArguments arguments_;
  std::vector<std::string> sweep_;
  std::uint32_t runs_ = 1;
  bool json_ = false;
  std::string plot_, timeline_, csv_;
  std::string compare_, with_;
  std::string p99_, start_at_;
  std::vector<std::string> merge_;
};

void Bench::declare(OptionSet& options) {
  arguments_.declare(options);
  options.list("sweep", sweep_, "NAME=A,B,...",
               "measure each of these values of the option NAME, such as fsync=always,never or "
               "rate=1000,10000; given twice, each combination");
  options.number("runs", runs_, {1, 100},
                 "repeat the benchmark, each time with new nodes unless --cluster is given; shows "
                 "the median run, and the median, lowest and highest value of each figure "
                 "(default 1, with --sweep 3)");
  options.text(
      "p99", p99_, "DURATION",
      "find the highest rate with at most this p99, such as 5ms, up to --rate; --plot then "
      "shows the latency against the rate");
  options.text("start-at", start_at_, "TIME",
               "begin the measurement at this time, together with the runs on other machines: "
               "2026-12-19T08:30:00Z");
  options.list("merge", merge_, "FILE.json,...",
               "measure nothing, and report these saved runs of one --start-at as one");
  options.flag("json", json_, "print one JSON object instead of the table");
  options.text("plot", plot_, "FILE.svg",
               "also draw a plot of the latency percentiles, or of the results of a sweep");
  options.text("timeline", timeline_, "FILE.svg",
               "also draw a plot of the rate and the latency in each second");
  options.text("csv", csv_, "FILE.csv",
               "also write the results as CSV, with a line for each combination of a sweep");
  options.text("compare", compare_, "OLD.json",
               "also show the results of an earlier run, from its --json output; the plots then "
               "have both curves");
  options.text("with", with_, "NEW.json",
               "measure nothing, and compare the run of --compare with this saved one");
}

int Bench::run(const OptionSet& options) {
  arguments_.take(options);
  check_outputs();
  if (!merge_.empty()) {
    merge_saved(options);
    return kExitOk;
  }
  if (!with_.empty()) {
    compare_saved(options);
    return kExitOk;
  }
  if (!sweep_.empty() && options.given_here("compare"))
    throw UsageError("--compare takes single runs, and does not go with --sweep");
  arguments_.read_entries();
  Sweep sweep = plan_sweep(arguments_, sweep_);
  const Json before = compare_.empty() || !sweep_.empty() ? Json() : read_report(compare_);
  for (const std::string& name : arguments_.given()) {
    const std::string why = sweep.has_axis(name) ? "with a --sweep of it" : why_idle(sweep, name);
    if (!why.empty()) options.refuse_unused({name}, why);
  }

  if (!start_at_.empty()) set_start(sweep, options);
  if (!p99_.empty()) {
    options.refuse_unused({"sweep", "compare"}, "with --p99");
    if (sweep_.empty()) return find_rate(sweep);
  }
  constexpr std::uint32_t kSweepRuns = 3;
  measure_all(sweep, sweep_.empty() || options.given("runs") ? runs_ : kSweepRuns);
  // The figures are printed first, so a file that cannot be written costs none.
  if (sweep_.empty()) {
    show_runs(sweep, sweep.problem().empty() ? before : Json());
  } else {
    show_sweep(sweep);
  }
  if (!csv_.empty()) write_text_file(csv_, sweep_csv(sweep));
  return sweep.problem().empty() ? kExitOk : kExitFailure;
}

void Bench::set_start(Sweep& sweep, const OptionSet& options) const {
  if (!sweep_.empty() || !p99_.empty() || runs_ > 1 || options.given("backlog"))
    throw UsageError("--start-at is for one run: leave out --sweep, --p99, --runs and --backlog");
  sweep.points.front().settings.start_at_ns = moment_of("--start-at", start_at_);
}

int Bench::find_rate(Sweep& one_point) const {
  const auto limit_ns = parse_duration(p99_);
  if (limit_ns.value_or(0) == 0)
    throw UsageError(fmt::format("--p99: \"{}\" is not a duration: write 500us, 5ms or 1s", p99_));
  std::pair<Sweep, bool> found;
  measure_all(one_point, runs_, [&](const BenchSettings& base) {
    found =
        search_rate(ms_of(*limit_ns), base.report.rate, [&, is_first = true](double rate) mutable {
          BenchSettings settings = base;
          settings.force |= !std::exchange(is_first, false);
          settings.report.rate = rate;
          if (rate > 0 && base.report.rate == 0) settings.report.outstanding = 0;
          check_settings(settings);
          fmt::print(stderr, "{}\n", rate > 0 ? with_commas(rate) + " entries/s" : "a closed loop");
          try {
            return repeat_bench(settings, runs_);
          } catch (const Stopped& stopped) {
            return std::vector{failed_run(settings, stopped)};
          }
        });
  });
  show_sweep(found.first);
  if (!csv_.empty()) write_text_file(csv_, sweep_csv(found.first));
  return found.second && found.first.problem().empty() ? kExitOk : kExitFailure;
}

void Bench::merge_saved(const OptionSet& options) const {
  constexpr const char* kWhy = "with --merge, which measures nothing";
  for (const std::string& name : arguments_.given()) options.refuse_unused({name}, kWhy);
  options.refuse_unused({"sweep", "runs", "csv", "with", "p99", "start-at"}, kWhy);
  Sweep merged;
  merged.points.emplace_back().runs = {merge_reports(merge_)};
  show_runs(merged, compare_.empty() ? Json() : read_report(compare_));
}

void Bench::check_outputs() const {
  for (const auto& [name, path] :
       {std::pair{"plot", plot_}, {"timeline", timeline_}, {"csv", csv_}}) {
    if (const std::string why = path.empty() ? "" : why_not_writable(path); !why.empty())
      throw UsageError(fmt::format("--{}: cannot write {} ({})", name, path, why));
  }
}

void Bench::show_runs(const Sweep& one_point, const Json& before) const {
  const std::vector<BenchReport>& runs = one_point.points.front().runs;
  const BenchReport& report = shown_run(runs);
  Json now = runs_json(runs);
  if (json_) {
    if (!before.is_null()) now["compared"] = compare_json(before, now);
    print_report(now);
  } else {
    if (runs.size() > 1)
      fmt::print("the {} of {} runs:\n", report.problem.empty() ? "median" : "last", runs.size());
    fmt::print("{}", bench_table(report));
    if (runs.size() > 1) fmt::print("\n{}", spread_table(now["spread"]));
    if (!before.is_null()) fmt::print("\n{}", compare_table(before, now));
  }
  if (!before.is_null()) return draw({{"before (" + compare_ + ")", before}, {"now", now}});
  if (!plot_.empty()) write_text_file(plot_, svg_of(bench_plot(report)));
  draw_timeline({{"", now}});
}

void Bench::show_sweep(const Sweep& sweep) const {
  if (json_) {
    print_report(sweep_json(sweep));
  } else {
    fmt::print("{}", sweep_table(sweep));
  }
  if (!plot_.empty()) write_text_file(plot_, svg_of(sweep_plots(sweep)));
  std::vector<NamedReport> reports;
  for (const SweepPoint& point : sweep.points) {
    if (!point.runs.empty())
      reports.push_back({sweep.name_of(point), bench_json(shown_run(point.runs))});
  }
  draw_timeline(reports);
}

void Bench::compare_saved(const OptionSet& options) const {
  if (compare_.empty())
    throw UsageError("--with needs --compare: sluice bench --compare OLD.json --with NEW.json");
  const Json before = read_report(compare_);
  Json now = read_report(with_, "--with");
  constexpr const char* kWhy = "with --with, which measures nothing";
  for (const std::string& name : arguments_.given()) options.refuse_unused({name}, kWhy);
  options.refuse_unused({"sweep", "runs", "csv", "p99", "start-at"}, kWhy);
  if (json_) {
    now["compared"] = compare_json(before, now);
    print_report(now);
  } else {
    fmt::print("{}", compare_table(before, now));
  }
  draw({{"before (" + compare_ + ")", before}, {"now (" + with_ + ")", now}});
}

void Bench::draw(const std::vector<NamedReport>& reports) const {
  if (!plot_.empty()) write_text_file(plot_, svg_of(latency_plot(reports)));
  draw_timeline(reports);
}

void Bench::draw_timeline(const std::vector<NamedReport>& reports) const {
  if (timeline_.empty()) return;
  for (const NamedReport& one : reports) {
    if (!one.report.contains("timeline"))
      fmt::print(stderr, "WARNING: --timeline: {} has no figures for each second\n", one.name);
  }
  write_text_file(timeline_, svg_of(timeline_plots(reports)));
}

}  // namespace

std::unique_ptr<Command> make_bench_command() { return std::make_unique<Bench>(); }

}  // namespace sluice::tools
