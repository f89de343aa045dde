#include "tools/archive/node_archive.h"

#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <exception>
#include <filesystem>
#include <system_error>
#include <utility>

#include "engine/io/clock.h"
#include "engine/storage/directory_survey.h"
#include "tools/archive/uploader.h"
#include "tools/cli/progress.h"
#include "tools/cli/usage.h"
#include "tools/monitor/process_metrics.h"
#include "wire/feature_set.h"

namespace sluice::tools::archive {
namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000, kMinuteNs = 60 * kSecondNs;
constexpr std::uint64_t kLookNs = 100'000'000;

std::string time_left_text(std::optional<double> seconds) {
  if (!seconds) return "the disk is not filling now";
  const auto about = [](double count, const char* unit) {
    return fmt::format("the disk lasts about {:.0f} {}", count, unit);
  };
  if (*seconds < 120) return about(*seconds, "seconds");
  if (*seconds < 7200) return about(*seconds / 60, "minutes");
  return *seconds < 172'800 ? about(*seconds / 3600, "hours") : about(*seconds / 86'400, "days");
}

std::vector<std::uint64_t> free_bytes_of(const std::vector<std::string>& directories) {
  std::vector<std::uint64_t> all;
  for (const std::string& directory : directories) {
    std::error_code ignored;  // such a disk has the largest number, and so never fills
    all.push_back(std::filesystem::space(directory, ignored).available);
  }
  return all;
}

std::unique_ptr<admin::Cluster> open_own_cluster(const ListenerHost& host) {
  constexpr std::uint32_t kTimeoutMs = 10'000;
  return checked(admin::Cluster::open({.client = host.client_options(), .timeout_ms = kTimeoutMs}));
}

}  // namespace

NodeArchive::NodeArchive(const OpenStore& open_store, bool has_decided_on_key)
    : store_(open_store([this] { return is_stopped_.load(); })),
      has_decided_on_key_(has_decided_on_key) {}

void NodeArchive::start(Engine& engine, const Config& config) {
  constexpr std::size_t kAnswerers = 8;
  host_ = engine.listener_host();
  on_notice_ = config.on_notice;
  started_ns_ = monotonic_ns();
  records_.start();
  answerers_.start(kAnswerers);
  threads_.emplace_back([this] { upload(); });
  threads_.emplace_back([this] { follow(); });
  threads_.emplace_back(
      [this, directories = storage::linked_directories(config.data_dir)] { report(directories); });
}

void NodeArchive::stop() {
  change([this](State&) { is_stopped_ = true; });
  stopped_.notify_all();
  threads_.clear();
  records_.stop();  // an answer may wait for one of its jobs
  answerers_.stop();
  host_.reset();
}

bool NodeArchive::pause(std::uint64_t ns) {
  std::unique_lock lock(mutex_);
  return !stopped_.wait_for(lock, std::chrono::nanoseconds(ns),
                            [this] { return is_stopped_.load(); });
}

NodeArchive::State NodeArchive::state() const {
  const std::scoped_lock lock(mutex_);
  return state_;
}

void NodeArchive::change(const std::function<void(State&)>& how) {
  const std::scoped_lock lock(mutex_);
  how(state_);
}

// --- for the shards ------------------------------------------------------------------------------

void NodeArchive::tell(const Node& node) {
  const ClusterSettings& settings = node.members->settings;
  const auto own = settings.find(ClusterSetting::kArchive);
  published_.expect(own != settings.end() ? own->second : 0);
  change([&](State& state) {
    state.has_one = own != settings.end();
    state.every_ns = archive_every_ns(settings);
  });
  leads_ = node.leads;
}

std::optional<segments::TrimPoint> NodeArchive::end_of(GroupId group) const {
  const auto archive = published_.get();
  return archive != nullptr ? archive->end_of(group) : std::nullopt;
}

bool NodeArchive::has_deletion(GroupId group) const {
  const auto archive = published_.get();
  return archive != nullptr && archive->has_deletion(group);
}

void NodeArchive::ask(const HistoryQuestion& question, std::function<void(HistoryAnswer)> done) {
  const std::uint64_t deadline_ns =
      monotonic_ns() + question.patience_ms * std::uint64_t{1'000'000};
  answerers_.post([this, question, deadline_ns, done = std::move(done)] {
    if (monotonic_ns() < deadline_ns) done(answer(question));
  });
}

/// This node's manifest can be older than an eviction at its leader, or than an expiry.
HistoryAnswer NodeArchive::answer(const HistoryQuestion& question) try {
  const std::uint64_t began_ns = monotonic_ns();
  if (const auto archive = published_.get()) {
    try {
      return history_.answer(*archive, question);
    } catch (const objects::StoreFailure&) {
      throw;
    } catch (const Failure&) {
      // So a lasting failure costs few requests.
      if (began_ns < published_.times().known_ns + kLookNs && !pause(kLookNs)) return {};
    }
  }
  if (const std::scoped_lock lock(reload_mutex_); published_.times().known_ns < began_ns)
    published_.reload();
  const auto archive = published_.get();
  return archive != nullptr ? history_.answer(*archive, question) : HistoryAnswer{};
} catch (const objects::StoreFailure&) {
  return {};
} catch (const std::exception& why) {
  if (is_stopped_) return {};
  change([&](State& state) {
    state.history_problem = why.what();
    state.history_problem_ns = monotonic_ns();
  });
  return {.code = Errc::kDamaged};
}

// --- the threads ---------------------------------------------------------------------------------

void NodeArchive::upload() {
  constexpr int kNice = 10;  // commits come first. The threads of the uploads inherit it
  ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNice);
  ProgressBar::hide_on_this_thread();
  const Uploader::Options options{.has_decided_on_key = has_decided_on_key_,
                                  .is_stopped = [this] { return is_stopped_ || !leads_; },
                                  .on_notice = on_notice_};
  std::unique_ptr<admin::Cluster> cluster;
  std::optional<Uploader> uploader;
  std::uint64_t began_ns = 0, period_ns = 0, tidy_ns = 0;
  std::optional<std::uint64_t> tidied_ns;  // the period since then follows the settings
  std::string tidy_problem;
  while (pause(kLookNs)) {
    if (!leads_) {
      uploader.reset();
      cluster.reset();
      period_ns = 0;
      tidy_problem.clear();
      change([](State& state) { state.upload_problem = state.expiry_problem = ""; });
    }
    if (!leads_ || monotonic_ns() < began_ns + std::min(period_ns, state().every_ns)) continue;
    if (!has_all(host_->active_features(), kGroupConfig)) continue;
    began_ns = monotonic_ns();
    std::string problem;
    bool is_tidying = false;
    try {
      if (!uploader) {
        cluster = open_own_cluster(*host_);
        uploader.emplace(*store_, published_, *cluster, options);
      }
      const Uploader::Run run = uploader->run();
      change([&](State& state) {
        ++state.runs;
        state.gaps += run.gaps;
      });
      // The disks have to hold what one period brings.
      period_ns = run.added_bytes >= backup::kBusyRunBytes ? kSecondNs : ~std::uint64_t{0};
      problem = run.problem;
      is_tidying = began_ns >= tidy_ns &&
                   (!tidied_ns || began_ns >= *tidied_ns + uploader->tidy_period_ns());
      if (is_tidying) {
        const std::uint64_t now_ns = monotonic_ns();
        tidied_ns = began_ns;
        uploader->tidy();
        // The runs keep most of the time, however large the archive is.
        tidy_ns = now_ns + 4 * (monotonic_ns() - now_ns);
        tidy_problem.clear();
      }
    } catch (const std::exception& why) {
      uploader.reset();
      cluster.reset();
      period_ns = 2 * kSecondNs;
      const bool is_lasting =
          is_tidying && dynamic_cast<const objects::StoreFailure*>(&why) == nullptr;
      if (leads_) (is_lasting ? tidy_problem : problem) = why.what();
    }
    change([&](State& state) {
      state.upload_problem = problem;
      state.expiry_problem = tidy_problem;
    });
  }
}

void NodeArchive::follow() {
  for (std::uint64_t tried_ns = 0; pause(kLookNs);) {
    const State now = state();
    const Published::Times times = published_.times();
    const std::uint64_t now_ns = monotonic_ns();
    const bool is_busy = times.grown_ns != 0 && now_ns < times.grown_ns + now.every_ns;
    // The uploader tells what it writes. So the leader asks only when that is late.
    const std::uint64_t period_ns = !now.reload_problem.empty() ? kSecondNs
                                    : leads_                    ? 2 * now.every_ns
                                    : is_busy                   ? kSecondNs
                                                                : now.every_ns / 2;
    const std::uint64_t last_ns = std::max(tried_ns, times.known_ns);
    if (!now.has_one || (last_ns != 0 && now_ns < last_ns + period_ns)) continue;
    tried_ns = now_ns;
    change([&](State& state) { state.reloading_since_ns = now_ns; });
    std::string problem;
    try {
      published_.reload();
      if (published_.get() == nullptr) problem = store_->location() + " has another archive";
    } catch (const std::exception& why) {
      problem = why.what();
    }
    change([&](State& state) {
      state.reloading_since_ns = 0;
      state.reload_problem = problem;
    });
  }
}

std::string NodeArchive::trouble_in(const State& now) const {
  const std::uint64_t now_ns = monotonic_ns();
  if (!now.upload_problem.empty()) return now.upload_problem;
  if (!now.has_one) return {};
  if (!now.reload_problem.empty()) return now.reload_problem;
  if (now.reloading_since_ns != 0 && now_ns > now.reloading_since_ns + now.every_ns + 3 * kSecondNs)
    return store_->location() + " does not answer";
  // An expiry holds up the runs for some minutes.
  const std::uint64_t changed_ns = std::max(published_.times().changed_ns, started_ns_);
  if (now_ns > changed_ns + 10 * now.every_ns + 5 * kMinuteNs)
    return "the leader of group 0 publishes no run";
  return {};
}

void NodeArchive::report(const std::vector<std::string>& directories) {
  using enum ListenerCondition::Severity;
  DiskForecast forecast;
  std::uint64_t well_ns = monotonic_ns();
  bool was_behind = false;
  do {
    const State now = state();
    const std::uint64_t now_ns = monotonic_ns();
    forecast.add(now_ns, free_bytes_of(directories));
    const std::optional<double> seconds_left = forecast.seconds_left();
    const std::string trouble = trouble_in(now);
    if (trouble.empty()) well_ns = now_ns;
    // A change of leaders costs one run.
    const bool is_behind = now_ns > well_ns + std::min(now.every_ns, kMinuteNs) + 3 * kSecondNs;
    ListenerReport report{.listener = "archive"};
    report.add_if(
        is_behind, "behind", kDegraded,
        fmt::format("nothing is freed, and {}: {}", time_left_text(seconds_left), trouble));
    report.add_if(!now.has_one && !is_behind && now_ns > started_ns_ + 10 * kSecondNs, "not_begun",
                  kDegraded,
                  "this node frees nothing until it begins. That needs --archive on the leader of "
                  "group 0, and 'sluice upgrade'");
    report.add_if(!now.expiry_problem.empty(), "expiry_failed", kDegraded,
                  "old runs do not expire: " + now.expiry_problem);
    report.add_if(now.history_problem_ns != 0 && now_ns < now.history_problem_ns + kMinuteNs,
                  "history_unreadable", kDegraded, now.history_problem);
    host_->report_conditions(report);
    if (std::exchange(was_behind, is_behind) != is_behind) {
      on_notice_(is_behind ? Notice(Notice::Level::kWarning, "archive_behind",
                                    "the archive is behind: " + trouble)
                           : Notice(Notice::Level::kInfo, "archive", "the archive goes on"));
    }
    change([&](State& state) {
      state.is_behind = is_behind;
      state.disk_seconds_left = seconds_left;
    });
  } while (pause(kSecondNs));
}

std::string NodeArchive::metrics() const {
  const State now = state();
  std::string text = single_metric("sluice_archive_behind", "1 if the archive does not advance.",
                                   now.is_behind ? 1 : 0) +
                     single_metric("sluice_archive_runs_total", "Runs that this node has uploaded.",
                                   static_cast<double>(now.runs)) +
                     single_metric("sluice_archive_gaps_total", "Gaps that these runs have found.",
                                   static_cast<double>(now.gaps));
  if (now.is_behind && now.disk_seconds_left) {
    text +=
        single_metric("sluice_archive_disk_left_seconds",
                      "While the archive is behind: the time until a disk of this node is full.",
                      *now.disk_seconds_left);
  }
  const auto archive = published_.get();
  if (archive == nullptr || archive->manifest.time_ns == 0) return text;
  const std::uint64_t wall_ns = io::clock_ns(CLOCK_REALTIME);
  return text +
         single_metric(
             "sluice_archive_age_seconds", "Age of the last run that this node knows.",
             static_cast<double>(wall_ns - std::min(wall_ns, archive->manifest.time_ns)) / 1e9) +
         single_metric("sluice_archive_size_bytes", "Size of the parts of the archive.",
                       static_cast<double>(archive->stored_bytes));
}

}  // namespace sluice::tools::archive
