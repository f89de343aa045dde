#include "tools/commands/backup_follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>

#include "tools/cli/usage.h"
#include "tools/monitor/process_metrics.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kRunRetryNsMax = 5'000'000'000;
/// An expiry reads all that the oldest run has. So it waits until a tenth of the backup is due.
constexpr std::uint64_t kExpiriesPerKeep = 10;

}  // namespace

BackupFollower::BackupFollower(backup::Endpoint& source, Options options)
    : source_(source), options_(std::move(options)) {
  const std::uint64_t wall_ns = source_.wall_ns();
  const bool is_known = options_.complete_ns != 0 && options_.complete_ns <= wall_ns;
  complete_ns_ = monotonic_ns() - (is_known ? wall_ns - options_.complete_ns : 0);
}

std::uint64_t BackupFollower::follow(const Run& run) try {
  std::optional<HttpServer> server;
  if (!options_.metrics.empty())
    server.emplace(options_.metrics, [this](std::string_view path) { return answer(path); });
  while (!source_.stopped()) {
    const std::uint64_t began_ns = monotonic_ns();
    const std::uint64_t period_ns =
        try_run(run) ? options_.every_ns : std::min(options_.every_ns, kRunRetryNsMax);
    source_.pause(period_ns - std::min(period_ns, monotonic_ns() - began_ns));
  }
  return gaps_;
} catch (const Stopped&) {
  return gaps_;
}

bool BackupFollower::try_run(const Run& run) try {
  const std::uint64_t began_ns = monotonic_ns();
  ++runs_since_expiry_;
  const bool expires = expiry_is_due();
  const backup::RunReport report = run(expires);
  trouble_.clear();
  if (report.failed.empty()) complete_ns_ = began_ns;
  if (expires && report.errors.empty() && report.manifest.torn.empty()) {
    runs_since_expiry_ = 0;
    expiry_ns_ = began_ns;
  }
  entries_ += report.entries;
  const std::size_t gaps = backup::count_losses(report.manifest.gaps);
  if (gaps > 0) gap_ns_ = monotonic_ns();
  gaps_ += gaps;
  is_torn_ = !report.manifest.torn.empty();
  if (is_torn_) ++torn_runs_;
  size_bytes_ = backup::stored_bytes(report.manifest);
  is_failing_ = !report.errors.empty();
  ++runs_;
  return true;
} catch (const backup::Unavailable& why) {
  note_trouble(why);
  return false;
} catch (const backup::StoreFailure& why) {
  note_trouble(why);
  return false;
}

void BackupFollower::note_trouble(const Failure& why) {
  if (source_.stopped()) throw Stopped();
  is_failing_ = true;
  if (std::exchange(trouble_, why.what()) != why.what())
    fmt::print(stderr, "sluice backup: {}\n", trouble_);
}

bool BackupFollower::expiry_is_due() const {
  const backup::Keep& keep = options_.keep;
  if (keep.is_everything()) return false;
  return expiry_ns_ == 0 || (runs_since_expiry_ >= keep.runs / kExpiriesPerKeep &&
                             monotonic_ns() - expiry_ns_ >= keep.age_ns / kExpiriesPerKeep);
}

HttpAnswer BackupFollower::answer(std::string_view path) const {
  if (path != "/metrics") return {404, "here is /metrics\n"};
  const auto metric = [](std::string_view name, std::string_view help, std::uint64_t value,
                         double unit = 1) {
    return single_metric(name, help, static_cast<double>(value) / unit);
  };
  const std::uint64_t complete_ns = complete_ns_, gap_ns = gap_ns_;
  // The counter would not do for an alert: the first run often finds a gap before the first scrape.
  const std::string gap_age =
      gap_ns == 0 ? ""
                  : metric("sluice_backup_gap_age_seconds", "Time since a run found a gap.",
                           monotonic_ns() - gap_ns, 1e9);
  return {
      200,
      metric("sluice_backup_age_seconds",
             "Time since the beginning of the last run that ended without a failed group.",
             monotonic_ns() - complete_ns, 1e9) +
          metric("sluice_backup_interval_seconds", "The value of --every.", options_.every_ns,
                 1e9) +
          metric("sluice_backup_failing", "1 if the last run failed.", is_failing_ ? 1 : 0) +
          metric("sluice_backup_torn", "1 if the last run is not consistent.", is_torn_ ? 1 : 0) +
          metric("sluice_backup_runs_total", "Runs that have ended.", runs_) +
          metric("sluice_backup_entries_total", "Entries that these runs added.", entries_) +
          metric("sluice_backup_gaps_total", "Gaps, except those of offsets groups.", gaps_) +
          metric("sluice_backup_size_bytes", "Size of the backup after the last run.",
                 size_bytes_) +
          gap_age + process_metrics(),
      kPrometheusType};
}

}  // namespace sluice::tools
