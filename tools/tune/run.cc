#include "tools/tune/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <limits>
#include <optional>
#include <utility>

#include "tools/bench/run.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/stop_signal.h"
#include "tools/cli/usage.h"
#include "tools/tune/disk_facts.h"
#include "tools/tune/disk_probe.h"
#include "tools/tune/knobs.h"
#include "tools/tune/verdict.h"

namespace sluice::tools {
namespace {

constexpr double kMeasureSMin = 0.2, kMeasureSMax = 2.5;
constexpr double kProbeSMax = 0.4;
constexpr std::size_t kCodecRuns = kTuneCodecs.size() * kTuneRuns;
/// With less time, the codecs get only what the search leaves over.
constexpr double kReservesForCodecsS = 60;

/// A measurement that would take longer than there is time: it is given up.
struct OutOfTime {};

double seconds_since(std::uint64_t from_ns) {
  return static_cast<double>(monotonic_ns() - from_ns) / 1e9;
}

std::string point_text(const TunePoint& point) {
  std::string text = load_text(point);
  for (const TuneKnob& knob : kTuneKnobs)
    text += fmt::format(", {} {}", knob.label, knob.text_in(point));
  return text + ", fsync " + point.fsync;
}

}  // namespace

TuneRun::TuneRun(TuneReport asked, BenchSettings load, std::string data_dir, double seconds)
    : report_(std::move(asked)),
      load_(std::move(load)),
      data_dir_(std::move(data_dir)),
      seconds_(seconds),
      began_ns_(monotonic_ns()) {
  report_.usual.compression = load_.report.compression;
}

TuneRun::TuneRun(TuneReport asked, BenchSettings load, TunedCluster& cluster, double seconds)
    : TuneRun(std::move(asked), std::move(load), "", seconds) {
  cluster_ = &cluster;
  report_.usual = cluster.present();
  report_.usual.compression = load_.report.compression;
  report_.nodes = cluster.nodes();
  if (report_.groups == 0) report_.shards = cluster.groups();
}

void TuneRun::probe_disk() {
  DiskProbe probe(data_dir_);
  report_.disk = disk_facts(data_dir_);
  const auto cases = probe_cases();
  const double each_s = std::min(kProbeSMax, seconds_ / 20 / static_cast<double>(cases.size()));
  std::atomic<bool> stopped = false;
  {
    const StopSignal stop([&stopped] { stopped = true; });
    for (std::size_t i = 0; i < cases.size() && !stopped; ++i) {
      show(fmt::format("disk: {}, depth {}", path_name(cases[i].path), cases[i].depth),
           static_cast<double>(i) / static_cast<double>(cases.size()) / 20,
           seconds_ - seconds_since(began_ns_));
      report_.probes.push_back(probe.run(cases[i], each_s, [&] { return stopped.load(); }));
    }
  }
  stopped_ = stopped;
  bar_.clear();
}

/// Estimates the rest of the search from the time of the measurements so far.
double TuneRun::left_s() const {
  const double budget_s = std::max(0.0, seconds_ - seconds_since(began_ns_));
  if (measured_ == 0) return budget_s;
  const double each_s = seconds_since(search_began_ns_) / static_cast<double>(measured_);
  return std::min(budget_s, each_s * static_cast<double>(search_->left() + codec_runs_left_));
}

void TuneRun::search() {
  report_.seconds_each = std::clamp(seconds_ / 120, kMeasureSMin, kMeasureSMax);
  // A p99 needs some hundred entries.
  constexpr double kEntriesMin = 200, kMeasurementsMin = 40;
  if (const double rate = report_.goal.entries_per_s_min; rate > 0) {
    report_.seconds_each =
        std::max(report_.seconds_each, std::min(kEntriesMin / rate, seconds_ / kMeasurementsMin));
  }
  search_ = std::make_unique<TuneSearch>(report_.goal, report_.start());
  if (cluster_ != nullptr) keep_policy(cluster_->why_policy_stays());
  search_began_ns_ = monotonic_ns();
  std::optional<TunePoint> point = search_->next();
  if (seconds_ >= kReservesForCodecsS) codec_runs_left_ = kCodecRuns;
  while (point && affordable() > 0) {
    now_ = fmt::format("{}: {}", search_->stage_name(), point_text(*point));
    try {
      const std::optional<TuneResult> result = try_point(*point, /*needs_json=*/false);
      if (!result) break;
      search_->add(*result);
    } catch (const PolicyRefused& why) {
      keep_policy(why.what());
    }
    search_->set_time_left(affordable() - std::min(affordable(), codec_runs_left_));
    point = search_->next();
  }
  report_.complete = !point && !search_->skipped();
  bar_.clear();
  report_.results = medians(search_->results());
}

void TuneRun::keep_policy(const std::string& why) {
  if (why.empty()) return;
  search_->keep_policy();
  report_.cluster->why_policy_stays = why;
  bar_.clear();
  fmt::print(stderr, "{}, so the fsync policy stays as it is\n", why);
}

std::vector<TuneResult> TuneRun::compare_codecs(TunePoint point) {
  // Fewer runs prove nothing. The estimate may be a little off, so a start needs most of the time.
  if (stopped_ || affordable() < kCodecRuns * 2 / 3) return {};
  std::vector<TuneResult> runs;
  while (runs.size() < kCodecRuns) {
    codec_runs_left_ = kCodecRuns - runs.size() - 1;
    point.compression = kTuneCodecs[runs.size() % kTuneCodecs.size()];
    now_ = fmt::format("codecs: {}, compression {}", load_text(point), point.compression);
    const std::optional<TuneResult> result = try_point(point, !report_.has_own_content);
    if (!result) break;
    runs.push_back(*result);
  }
  bar_.clear();
  return medians(runs);
}

std::size_t TuneRun::affordable() const {
  if (measured_ == 0) return std::numeric_limits<std::size_t>::max();
  const double each_s = seconds_since(search_began_ns_) / static_cast<double>(measured_);
  return static_cast<std::size_t>(std::max(0.0, seconds_ - seconds_since(began_ns_)) / each_s);
}

std::optional<TuneResult> TuneRun::try_point(const TunePoint& point, bool needs_json) {
  try {
    const TuneResult result = measure(point, needs_json);
    ++measured_;
    if (!bar_.visible())
      fmt::print(stderr, "  {}: {} entries/s, p99 {:.3f} ms; about {:.0f} s left\n", now_,
                 with_commas(result.entries_per_s), result.p99_ms, left_s());
    return result;
  } catch (const Stopped&) {
    stopped_ = true;
    return {};
  } catch (const OutOfTime&) {
    return {};
  } catch (const TuneAborted&) {
    throw;
  } catch (const PolicyRefused&) {
    throw;
  } catch (const Failure& failure) {
    // A cluster that did not come up in time does not spoil what the others showed.
    problem_ = failure.what();
    bar_.clear();
    fmt::print(stderr, "  {}: {}\n", now_, problem_);
    return TuneResult{.point = point};
  }
}

TuneResult TuneRun::measure(const TunePoint& point, bool needs_json) {
  BenchSettings settings = load_;
  BenchReport& asked = settings.report;
  asked.nodes = report_.nodes;
  asked.shards = report_.shards;
  asked.groups = report_.groups != 0 ? report_.groups : report_.shards;
  asked.outstanding = point.outstanding;
  asked.rate = point.rate;
  asked.batch_bytes_max = point.batch_bytes_max;
  asked.client_batch_bytes = point.client_batch_bytes;
  if (needs_json) asked.content = "json";
  asked.compression = point.compression;
  asked.seconds = report_.seconds_each;
  settings.warm_up_s = report_.seconds_each / 4;
  settings.quiet = true;
  settings.on_turn = [this] {
    const double spent_s = seconds_since(began_ns_);
    if (measured_ > 0 && spent_s > seconds_) throw OutOfTime();
    const double left = left_s();
    show(now_, spent_s / std::max(spent_s + left, 1e-3), left);
  };
  settings.on_turn();  // a trial has no such calls
  const BenchReport found = cluster_ != nullptr ? cluster_->measure(point, std::move(settings))
                                                : measure_own_nodes(point, std::move(settings));
  if (found.interrupted) throw Stopped();
  if (found.not_equal)
    throw TuneAborted(
        fmt::format("what was acknowledged did not read back equal ({}): {}", now_, found.problem));
  if (!found.problem.empty()) throw Failure(found.problem);
  return {point, found.keeps_up() ? point.rate : found.entries_per_s(),
          ms_of(found.latency_ns.percentile(0.5)), ms_of(found.latency_ns.percentile(0.99))};
}

BenchReport TuneRun::measure_own_nodes(const TunePoint& point, BenchSettings settings) const {
  BenchReport& asked = settings.report;
  asked.commit_bytes = static_cast<std::uint32_t>(point.commit_bytes);
  asked.commit_wait_us = static_cast<std::uint32_t>(point.commit_wait_us);
  asked.writes_inflight_max = static_cast<std::uint32_t>(point.writes_inflight_max);
  asked.inflight_bytes_max = point.inflight_bytes_max;
  asked.fsync = point.fsync;
  settings.data_dir = data_dir_;
  settings.recycle = settings.pin = false;
  fit_to_shards(asked);
  check_settings(settings);
  return run_bench(std::move(settings));
}

void TuneRun::show(const std::string& what, double progress, double left_s) {
  if (!bar_.visible()) return;
  bar_.show_line(fmt::format("{} ~{:.0f} s left  {}",
                             bar_text(static_cast<std::uint64_t>(progress * 1000), 1000, 20),
                             std::max(0.0, left_s), what));
}

}  // namespace sluice::tools
