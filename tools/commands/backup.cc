// sluice backup: adds the new entries of a running cluster to a directory or a bucket.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/backup/group_list.h"
#include "tools/backup/index.h"
#include "tools/backup/report.h"
#include "tools/backup/sampler.h"
#include "tools/backup/taker.h"
#include "tools/backup/users_file.h"
#include "tools/cli/default_cluster.h"
#include "tools/cli/sizes.h"
#include "tools/client/group_lookup.h"
#include "tools/client/members.h"
#include "tools/commands/backup_follower.h"
#include "tools/commands/commands.h"
#include "tools/objects/store_options.h"
#include "wire/shell_word.h"

namespace sluice::tools {
namespace {

constexpr int kExitIncomplete = 3;

constexpr const char* kDamaged =
    "the backup is damaged: bring those files back, or begin a new directory. "
    "'sluice restore --check' says what can be restored";

std::uint64_t age_of(std::string_view option, const std::string& text) {
  const std::uint64_t age_ns = parse_age(text).value_or(0);
  if (age_ns == 0)
    throw UsageError(
        fmt::format("{}: \"{}\" is no length of time, such as 90s, 30m, 12h or 7d", option, text));
  return age_ns;
}

std::string group_list_text(const std::vector<GroupId>& groups) {
  std::string text;
  for (const GroupId group : groups)
    text += (text.empty() ? "" : ",") + std::to_string(group.value());
  return text;
}

class BackupCommand : public Command {
 public:
  const char* name() const override { return "backup"; }
  const char* summary() const override {
    return "Copies the groups of a running cluster into a directory or an S3 bucket. A later run "
           "adds only what is new. The backup has every entry that was acknowledged before the "
           "command began. If a "
           "group fails or it finds a damaged file, it takes the rest, and the exit status is 1. "
           "Exit status 3: the run has found a new gap, or is not one moment of the cluster.";
  }

  void declare(OptionSet& options) override {
    options.positional("[ACTION]", action_,
                       "take no backup, and need no cluster. verify: read all files. expire: only "
                       "apply --keep-runs and --keep-age");
    options.positional("DIR", directory_,
                       "a new or empty directory, or an earlier backup. Or the same in a bucket: "
                       "s3://BUCKET/PREFIX");
    options.list("cluster", cluster_.cluster, "HOST:PORT,...",
                 "addresses of the nodes; if one of them can be reached, it names the others "
                 "(default: $SLUICE_CLUSTER)");
    cluster_.login.declare(options);
    options.text("cluster-id", cluster_.cluster_id, "NAME",
                 "name of the cluster; other clusters are refused (default: the cluster of the "
                 "first node that answers)");
    cluster_.timeout_ms = 30'000;
    cluster_.declare_timeout(options);
    options.list("only", only_, "GROUP,...",
                 "the groups of a new backup, by name or number; it remembers their numbers "
                 "(default: all, also later ones)");
    options.list("except", except_, "GROUP,...", "leave these groups out of this run");
    options.choice(
        "verify", verify_, {"new", "some", "all"},
        "the files that it reads back; of the others it checks the sizes. new: those of this run, "
        "unless the store has verified them; the default for a bucket. some: also about 64 MiB of "
        "earlier ones, others each time. all: the whole directory");
    options.flag("with-users", with_users_,
                 "fail unless the run gets the users, as each run of an admin of all groups does");
    options.size("bytes-per-s", bytes_per_s_, {64u << 10},
                 "highest rate at which it reads from the cluster");
    options.size("part-bytes", part_bytes_, {4096},
                 "size of a file, in a bucket at most 32MiB; a run that is killed loses at most "
                 "one, or in a bucket its last minute");
    options.choice("compress", compress_, {"none", "zstd"}, "how this run stores its entries");
    options.number("keep-runs", keep_.runs, {0},
                   "expire all runs but this many of the newest. 0: no such rule");
    options.text("keep-age", keep_age_, "AGE",
                 "the same, but keep the runs that restore the times of this age: 12h, 30d. With "
                 "both options a run stays if one of them keeps it (default: no such rule)");
    options.text("delete-delay", delete_delay_, "AGE",
                 "how long a bucket keeps the files of expired runs, for restores that read them");
    options.flag(
        "follow", follow_,
        "repeat the run until a signal stops it, and wait for a cluster that does not answer");
    options.text("every", every_, "AGE", "with --follow: the time from one run to the next");
    options.text("metrics", metrics_, "HOST:PORT",
                 "with --follow: address of /metrics with the age of the backup, for Prometheus "
                 "(default: no such port)");
    options.flag("list", list_,
                 "take no backup: read the directory, and list its runs, its gaps and the times "
                 "that can be restored");
    options.flag("strict", strict_,
                 "with --list: fail if the backup has a gap, or its last run is torn. A run is "
                 "always strict");
    options.flag("json", json_, "print a JSON object");
    store_options_.declare(options);
  }

  int run(const OptionSet& options) override {
    choose_action();
    if (!keep_age_.empty()) keep_.age_ns = age_of("--keep-age", keep_age_);
    refuse_unused(options);
    const bool takes_runs = action_.empty() && !list_;
    if (takes_runs) choose_cluster(options);
    if (action_ == "expire" && keep_.is_everything())
      throw UsageError("'expire' needs --keep-runs or --keep-age");
    open_store(options);
    GroupLookup in_backup([this] { return backup::read_manifest(*store_).names; }, "the backup");
    GroupLookup in_cluster(cluster_);
    GroupLookup& lookup = takes_runs ? in_cluster : in_backup;
    if (takes_runs) only_groups_ = backup::groups_of("--only", lookup.with_numbers(only_));
    if (takes_runs || action_ == "expire")
      except_groups_ = backup::groups_of("--except", lookup.with_numbers(except_));
    return lookup.run([this] { return act(); });
  }

 private:
  [[nodiscard]] int act() {
    if (!action_.empty()) return work_alone();
    if (list_) return list();
    backup::Endpoint& source = source_.emplace(cluster_, "--cluster", bytes_per_s_);
    backup::Holds holds(source);
    access_.emplace(*store_, with_users_);
    if (follow_) return follow(source, holds);
    const backup::RunReport report = take(source, holds, !keep_.is_everything());
    backup::print_run(report, json_);
    return conclude(report.errors, report.shortfalls());
  }

  void open_store(const OptionSet& options) {
    store_ =
        store_options_.open(directory_, options, [this] { return source_ && source_->stopped(); });
    const std::optional<std::uint64_t> delay_ns = parse_age(delete_delay_);
    delete_delay_ns_ = delay_ns ? *delay_ns : age_of("--delete-delay", delete_delay_);
    if (!store_->is_remote()) return options.refuse_unused({"delete-delay"}, "with a directory");
    // Each download is billed.
    if (!options.given("verify")) verify_ = "new";
  }

  /// Others may read a bucket, and the runs of a secure cluster have its password verifiers.
  [[nodiscard]] bool may_expose() const {
    return store_->is_remote() && !store_options_.has_decided_on_key();
  }
  void refuse_exposure(const backup::Survey& survey) const {
    if (!may_expose() || (survey.access && survey.access->is_open())) return;
    throw UsageError(
        "the cluster is secure, so its backup in a bucket needs --archive-key-file: a file with "
        "the output of 'openssl rand -hex 32', or none to store it without encryption");
  }

  /// A single argument is the directory.
  void choose_action() {
    const bool is_action = action_ == "verify" || action_ == "expire";
    if (!is_action && !directory_.empty())
      throw UsageError(fmt::format(
          "\"{}\" is no action: give one directory, alone or after verify or expire", action_));
    if (!is_action) directory_ = std::exchange(action_, {});
    if (directory_.empty()) throw UsageError("name the directory of the backup");
  }

  void choose_cluster(const OptionSet& options) {
    if (!follow_ && (options.given_here("every") || !metrics_.empty()))
      throw UsageError("--every and --metrics need --follow");
    if (follow_ && verify_ == "all")
      throw UsageError("--follow excludes --verify all: run 'sluice backup verify' beside it");
    if (cluster_.cluster.empty()) cluster_.cluster = default_cluster();
    if (!cluster_.cluster.empty()) return;
    std::string why =
        "--cluster is missing: give it here, or as cluster in the file that --config names. "
        "SLUICE_CLUSTER can stand in for --cluster";
    if (verify_ == "all")
      why += ". To verify without a new run: sluice backup verify " + shell_word(directory_);
    else if (!keep_.is_everything())
      why += fmt::format(". To expire without a new run: sluice backup expire {}{}{}",
                         shell_word(directory_),
                         keep_.runs == 0 ? "" : fmt::format(" --keep-runs {}", keep_.runs),
                         keep_age_.empty() ? "" : " --keep-age " + shell_word(keep_age_));
    throw UsageError(why);
  }

  void refuse_unused(const OptionSet& options) const {
    if (action_.empty() && !list_) return;
    const std::string why = action_.empty() ? "with --list" : fmt::format("with '{}'", action_);
    options.refuse_unused(
        {"cluster", "cluster-id", "timeout-ms", "tls-dir", "user", "password-file", "only",
         "with-users", "bytes-per-s", "follow", "every", "metrics"},
        why);
    if (!action_.empty()) options.refuse_unused({"list", "strict"}, why);
    if (action_.empty() || verify_ != "all") options.refuse_unused({"verify"}, why);
    // An expiry writes parts too.
    if (action_ != "expire")
      options.refuse_unused(
          {"keep-runs", "keep-age", "except", "part-bytes", "compress", "delete-delay"}, why);
  }

  [[nodiscard]] int follow(backup::Endpoint& source, backup::Holds& holds) {
    BackupFollower follower(source, {.every_ns = age_of("--every", every_),
                                     .metrics = metrics_,
                                     .keep = keep_,
                                     .complete_ns = last_complete_ns()});
    const std::uint64_t gaps = follower.follow([&](bool expires) {
      backup::RunReport report = take(source, holds, expires);
      backup::print_run(report, json_);
      conclude(report.errors, report.shortfalls());
      return report;
    });
    std::vector<std::string> errors, shortfalls;
    if (follower.is_failing()) errors.emplace_back("the last run failed");
    if (gaps > 0) shortfalls.push_back(fmt::format("the runs have found {}", counted(gaps, "gap")));
    if (follower.torn_runs() > 0)
      shortfalls.push_back(
          fmt::format("the backup has got {}", counted(follower.torn_runs(), "inconsistent run")));
    return conclude(errors, shortfalls);
  }

  [[nodiscard]] std::uint64_t last_complete_ns() const try {
    const backup::Manifest manifest = backup::read_manifest(*store_);
    return std::ranges::includes(except_groups_, manifest.missed) ? manifest.time_ns : 0;
  } catch (const Failure&) {
    return 0;  // the directory is new, or the first run says what is wrong
  }

  [[nodiscard]] backup::Manifest ended_manifest() const {
    backup::Manifest manifest = backup::read_manifest(*store_);
    if (manifest.whole_parts == 0)
      throw Failure(
          fmt::format("no backup into {} has ended: run 'sluice backup' again", directory_));
    return manifest;
  }

  [[nodiscard]] int list() const {
    const backup::Manifest manifest = ended_manifest();
    backup::History history = backup::read_history(*store_, manifest);
    std::vector<std::string> errors;
    backup::verify_access(*store_, manifest, history.damage, errors);
    if (!history.damage.empty()) errors.emplace_back(kDamaged);
    std::vector<backup::Gap> gaps;
    for (const auto& one : history.gaps) gaps.push_back(one.gap);
    if (const std::size_t count = backup::count_losses(gaps); strict_ && count > 0)
      errors.push_back(fmt::format("--strict: the backup has {}", counted(count, "gap")));
    if (strict_ && !history.runs.empty() &&
        std::ranges::any_of(history.runs.back().tears, &backup::Tear::is_certain))
      errors.emplace_back("--strict: the last run is not one moment of the cluster");
    backup::print_history(manifest, history, errors, json_);
    return conclude(errors);
  }

  /// The actions, which need no cluster.
  [[nodiscard]] int work_alone() const {
    backup::DirectoryReport report;
    report.manifest = ended_manifest();
    report.is_verified = action_ == "verify" || verify_ == "all";
    if (report.is_verified) {
      report.damage =
          backup::find_damage(*store_, report.manifest, report.manifest.parts.size(), [] {});
      if (const auto copy = backup::find_damaged_copy(*store_)) report.damage.push_back(*copy);
      report.damage.append_range(backup::find_damaged_indexes(*store_, report.manifest));
      backup::verify_access(*store_, report.manifest, report.damage, report.errors);
    }
    if (!report.damage.empty()) report.errors.emplace_back(kDamaged);
    if (action_ == "expire" && report.errors.empty()) {
      report.manifest.hold.reset();
      backup::StoreWriter store(*store_, part_options());
      report.expired = expire(store, [] {}, report.errors);
      report.manifest = store.manifest();
    }
    backup::print_directory(report, json_);
    return conclude(report.errors);
  }

  [[nodiscard]] backup::PartOptions part_options() const {
    return {.part_bytes = part_bytes_,
            .packs = compress_ == "zstd",
            .delete_delay_ns = delete_delay_ns_};
  }

  [[nodiscard]] backup::Expired expire(backup::StoreWriter& store,
                                       const std::function<void()>& check,
                                       std::vector<std::string>& errors) const try {
    // The old runs may be the last ones that have all groups.
    if (const auto& missed = store.manifest().missed;
        !std::ranges::includes(except_groups_, missed))
      throw Failure(fmt::format("the last run left out {}: take a whole run, or give --except {}",
                                counted(missed.size(), "group"), group_list_text(missed)));
    if (!store.manifest().torn.empty())
      throw Failure("the last run is not consistent: take another run first");
    return backup::expire(store, keep_, check);
  } catch (const Failure& why) {
    if (follow_ && dynamic_cast<const Stopped*>(&why) != nullptr) return {};  // its regular end
    errors.push_back(fmt::format("the expiry failed: {}", why.what()));
    return {};
  }

  /// One run.
  [[nodiscard]] backup::RunReport take(backup::Endpoint& source, backup::Holds& holds,
                                       bool expires) {
    if (may_expose()) refuse_exposure(backup::bare_survey(source));
    backup::StoreWriter store(*store_, part_options());
    backup::Taker taker(source, holds, store);
    backup::RunReport report;
    report.old_parts = store.manifest().parts.size();
    const auto take_access = [&](std::uint64_t time_ns) {
      refuse_exposure(taker.surveyed());
      std::string why = access_->take(store.manifest(), time_ns, source, taker.surveyed());
      if (!why.empty()) report.errors.push_back(std::move(why));
    };
    try {
      report.entries =
          taker.run({only_groups_.begin(), only_groups_.end()}, except_groups_, take_access);
    } catch (const backup::Unavailable& why) {
      interrupt(store, why);
    } catch (const Stopped& why) {
      interrupt(store, why);
    }
    report.added_bytes = store.added_bytes();
    report.failed = taker.failed();
    report.manifest = backup::read_manifest(*store_);
    if (!expires) store.unlock();  // parts never change, and reading all of them can take hours
    verify(report, source);
    report.manifest.hold.reset();
    judge(report);
    if (expires && report.damage.empty() && report.failed.empty() && report.manifest.torn.empty()) {
      const auto check = [&source] {
        if (source.stopped()) throw Stopped();
      };
      report.expired = expire(store, check, report.errors);
      report.manifest = store.manifest();
    } else if (store_->is_remote() && report.damage.empty()) {
      store.delete_unnamed_parts();  // no later run overwrites them
    }
    return report;
  }

  static void judge(backup::RunReport& report) {
    if (!report.damage.empty()) report.errors.emplace_back(kDamaged);
    if (!report.failed.empty())
      report.errors.push_back(fmt::format("{} failed. The next run tries again",
                                          counted(report.failed.size(), "group")));
  }

  static int conclude(const std::vector<std::string>& errors,
                      const std::vector<std::string>& shortfalls = {}) {
    std::fflush(stdout);
    for (const auto* lines : {&shortfalls, &errors}) {
      for (const std::string& line : *lines) fmt::print(stderr, "sluice backup: {}\n", line);
    }
    if (!errors.empty()) return kExitFailure;
    return shortfalls.empty() ? kExitOk : kExitIncomplete;
  }

  [[noreturn]] static void interrupt(backup::StoreWriter& store, const Failure& why) {
    store.close_part();
    throw backup::Unavailable(fmt::format("{}. The next run goes on from here", why.what()));
  }

  void verify(backup::RunReport& report, const backup::Endpoint& source) {
    if (verify_ == "new") {
      report.damage = backup::find_wrong_sizes(*store_, report.manifest);
    } else if (verify_ == "some") {
      backup::Sampler::Sample sample = sampler_.verify(*store_, report.manifest, report.old_parts);
      report.old_parts_read = sample.parts;
      report.damage = std::move(sample.damage);
    } else {
      report.old_parts_read = report.old_parts;
      // Only in a directory has the run read its own parts back.
      const std::size_t parts =
          store_->is_remote() ? report.manifest.parts.size() : report.old_parts;
      report.damage = backup::find_damage(*store_, report.manifest, parts, [&source] {
        if (source.stopped())
          throw Failure(
              "stopped by a signal. The run has ended, but earlier files are not verified");
      });
    }
  }

  ClusterOptions cluster_;
  std::string action_, directory_;
  objects::StoreOptions store_options_;
  std::optional<backup::Endpoint> source_;
  std::unique_ptr<objects::Store> store_;
  std::optional<backup::AccessTaker> access_;
  std::vector<std::string> only_, except_;
  std::set<GroupId> only_groups_, except_groups_;
  backup::Keep keep_;
  backup::Sampler sampler_{random_token()};
  std::string keep_age_, every_ = "1m", metrics_, delete_delay_ = "1d";
  std::uint64_t delete_delay_ns_ = 0;
  bool follow_ = false, list_ = false, strict_ = false, json_ = false, with_users_ = false;
  std::string verify_ = "some", compress_ = "none";
  std::uint64_t bytes_per_s_ = 128u << 20;
  std::uint64_t part_bytes_ = 256u << 20;
};

}  // namespace

std::unique_ptr<Command> make_backup_command() { return std::make_unique<BackupCommand>(); }

}  // namespace sluice::tools
