// sluice copy: follows logs into another cluster.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "tools/backup/copier.h"
#include "tools/backup/survey.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/client/group_lookup.h"
#include "tools/commands/commands.h"
#include "tools/monitor/http_server.h"
#include "tools/monitor/process_metrics.h"
#include "wire/checksum.h"

namespace sluice::tools {
namespace {

class CopyCommand : public Command {
 public:
  const char* name() const override { return "copy"; }
  const char* summary() const override {
    return "Copies logs into another cluster, with their order, producers and times. Each entry "
           "arrives once. After any interruption the same command goes on where the copy ends.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    lookup_.declare_log(options, group_);
    options.flag("all", all_,
                 "copy each group into the group with its number, create the missing ones, and "
                 "give them their names");
    options.list("except", except_, "GROUP,...", "with --all: leave out these groups");
    options.list("to", to_.cluster, "HOST:PORT,...", "addresses of the nodes that get the copy");
    options.text("to-cluster-id", to_.cluster_id, "NAME", "name of their cluster");
    to_.login.declare(options, "to-");
    for (const char* name : {"to", "to-cluster-id"}) options.require(name);
    to_lookup_.declare(options, "to-group", to_group_,
                       "the group that gets the copy; it refuses other appends until 'sluice group "
                       "hand-over' (default: the "
                       "one with the name or number in --group)",
                       0xFFFF'FFFF);
    options.number("from", from_, {1},
                   "leave out the entries before this index (default: go on where the copy ends)");
    options.number("if-last", if_last_, {0},
                   "with --from: go on although the target does not end with a copy, if its last "
                   "entry has this index");
    options.flag(
        "follow", follow_,
        "copy new entries until a signal stops it, and wait for clusters that do not answer");
    options.flag("exit-on-failure", exits_on_failure_,
                 "with --all --follow: end with status 1 when a group cannot be copied on, as "
                 "after a gap (default: copy the other groups on, and try this one again)");
    options.size("bytes-per-s", bytes_per_s_, {64u << 10},
                 "highest rate at which it reads from the cluster");
    options.text("metrics", metrics_, "HOST:PORT",
                 "address of /metrics with the lag, for Prometheus (default: no such port)");
    cluster_.declare_timeout(options);
  }

  int run(const OptionSet& options) override {
    if (all_ && (options.given_here("group") || options.given_here("to-group") ||
                 options.given_here("from")))
      throw UsageError("--all excludes --group, --to-group and --from");
    if (!all_ && options.given_here("except")) throw UsageError("--except needs --all");
    if (!follow_ && options.given_here("exit-on-failure"))
      throw UsageError("--exit-on-failure needs --follow");
    to_.timeout_ms = cluster_.timeout_ms;
    return lookup_.run([&] { return to_lookup_.run([&] { return copy(options); }); });
  }

 private:
  int copy(const OptionSet& options) {
    for (const std::string& text : lookup_.with_numbers(except_)) {
      const auto number = parse_number(text);
      if (!number || *number > 0xFFFF'FFFF)
        throw UsageError(fmt::format("--except: '{}' is no number of a group", text));
      if (all_) left_out_.emplace(static_cast<std::uint32_t>(*number));
    }
    if (!options.given("to-group")) to_group_ = default_target();
    if (!options.given_here("from")) from_ = 0;
    if (from_ == 0) options.refuse_unused({"if-last"}, "without --from");
    to_.batch_bytes_max = 16u << 20;
    source_.emplace(cluster_, "--cluster", bytes_per_s_);
    target_.emplace(to_, "--to");
    std::optional<HttpServer> server;
    if (!metrics_.empty())
      server.emplace(metrics_, [this](std::string_view path) { return answer(path); });
    if (follow_) {
      follow();
    } else {
      copy_once();
    }
    report();
    if (const auto failed = failed_groups(); !failed.empty())
      throw Failure(
          fmt::format("the copy of these groups is not complete: {}", fmt::join(failed, ",")));
    return kExitOk;
  }

  /// The number of a named group means nothing in another cluster.
  [[nodiscard]] std::uint32_t default_target() {
    const std::string name = all_ ? "" : lookup_.given_name(GroupId(group_));
    return name.empty() ? group_ : to_lookup_.find(name).value();
  }

  static constexpr std::uint64_t kSecondNs = 1'000'000'000;
  static constexpr std::uint64_t kSurveyNs = 5 * kSecondNs;

  struct Log {
    std::optional<backup::Copier> copier;  // empty until the target has answered
    std::optional<Index> end;              // of the source, at end_ns
    std::uint64_t end_ns = 0;
    bool end_is_new = false;
    GroupOwner owner;            // of the source, at end_ns
    std::uint64_t whole_ns = 0;  // the copy has all entries from before this time; 0: not known
    std::string problem;         // why it stands still, with --all
    bool may_pass = false;
    std::uint64_t retry_ns = 0;

    [[nodiscard]] Index next() const { return copier ? copier->next() : Index{}; }
  };

  [[nodiscard]] std::vector<std::uint32_t> failed_groups() const {
    std::vector<std::uint32_t> failed;
    for (const auto& [group, log] : logs_) {
      if (!log.problem.empty() && !(follow_ && log.may_pass)) failed.push_back(group.value());
    }
    return failed;
  }

  void copy_once() try {
    survey_source();
    survey_target();
    find_ends();
    for (auto& [group, log] : logs_) log.copier->prepare_to_end();
    while (!copy_round()) report_if_due();
  } catch (const Stopped&) {
    note_places();
    throw;
  }

  /// Before it ends early. A copy that gets no note in time goes on as after a kill.
  void note_places() try {
    const std::uint64_t deadline_ns = monotonic_ns() + 2 * kSecondNs;
    target_->go_on_until(deadline_ns);
    note_places_of_deleted();
    std::vector<backup::Copier*> in_doubt;
    for (auto& [group, log] : logs_) {
      if (log.copier && log.problem.empty() && !log.copier->note_place())
        in_doubt.push_back(&*log.copier);
    }
    if (in_doubt.empty()) return;
    source_->go_on_until(deadline_ns);
    for (backup::Copier* copier : in_doubt) {
      copier->prepare_to_end();
      (void)copier->step(Index{});
    }
  } catch (const Failure& why) {
    if (dynamic_cast<const Stopped*>(&why) == nullptr)
      fmt::print(stderr, "sluice copy: the last position is not noted: {}\n", why.what());
  }

  /// The source comes first in each round, so that the lag is right while the target is down.
  void follow() try {
    std::string trouble;
    for (std::uint64_t survey_ns = 0;; report_if_due()) {
      try {
        const bool surveys = !trouble.empty() || monotonic_ns() >= survey_ns;
        if (surveys) survey_source();
        find_ends();
        measure_lag();
        if (surveys) {
          survey_target();
          survey_ns = monotonic_ns() + kSurveyNs;
        }
        const bool is_at_ends = copy_round();
        if (exits_on_failure_ && !failed_groups().empty()) return note_places();
        if (is_at_ends) wait_for_entries();
        trouble.clear();
      } catch (const backup::Unavailable& why) {
        if (std::exchange(trouble, why.what()) != why.what())
          fmt::print(stderr, "sluice copy: {}; trying on\n", trouble);
        measure_lag();
        source_->pause(kSecondNs / 5);
      }
    }
  } catch (const Stopped&) {
    note_places();
    measure_lag();
  }

  void survey_source() {
    backup::Survey source = backup::survey(*source_);
    if (source.founding == 0) source.founding = surveyed_.founding;
    if (surveyed_.founding != 0 && source.founding != surveyed_.founding)
      throw Failure("--cluster does not continue its copy: it was founded again under its name");
    if (all_) backup::require_all_groups(*source_, source);
    surveyed_ = std::move(source);
    if (!all_) {
      logs_.try_emplace(GroupId(group_));
      return;
    }
    for (const GroupId group : surveyed_.groups) {
      if (left_out_.contains(group)) continue;
      const auto [at, is_new] = logs_.try_emplace(group);
      if (is_new) at->second.whole_ns = surveyed_ns_;  // it did not exist then
    }
    surveyed_ns_ = monotonic_ns();
  }

  void survey_target() {
    const backup::Survey target = backup::survey(*target_);
    if (surveyed_.name == target.name && (all_ || group_ == to_group_))
      throw UsageError(fmt::format("both clusters are named {}: a log cannot be copied into itself",
                                   target.name));
    const bool exposes = surveyed_.access && !surveyed_.access->is_open() && target.access &&
                         target.access->is_open();
    if (exposes && !std::exchange(has_warned_of_open_, true))
      fmt::print(stderr,
                 "warning: --cluster has users, but --to is open, so whoever reaches it can read "
                 "the copy. To secure it, see docs/operating/secure.md\n");
    if (all_) add_groups(target.numbers);
    target_names_ = target.names;
    note_places_of_deleted();
    for (auto& [group, log] : logs_) {
      if (log.copier) continue;
      log.copier.emplace(backup::LogAt{*source_, group}, origin_of(group),
                         backup::LogAt{*target_, all_ ? group : GroupId(to_group_)},
                         cluster_id_of(target.name), Index(from_), Index(if_last_));
      if (all_) log.copier->set_one_of_all();
    }
  }

  /// Creates the groups from number `next` on as the source has them: living or deleted. It does so
  /// in portions, because the source may have used more numbers than a cluster has room for at
  /// once.
  void add_groups(std::uint32_t next) {
    constexpr std::uint32_t kPortion = 1024;
    admin::Cluster& cluster = target_->cluster();
    while (next < surveyed_.numbers) {
      const std::uint32_t count = std::min(kPortion, surveyed_.numbers - next);
      const auto first = target_->run(admin::create_groups(cluster, {.count = count}));
      if (!first && first.error().code == Errc::kInvalidRequest)
        throw Failure("--to: " + first.error().message);
      if (!first) target_->fail(first.error().code);
      // If somebody else creates groups too, none of theirs may be deleted.
      next = first->value();
      std::vector<GroupId> deleted;
      for (const std::uint32_t end = std::min(next + count, surveyed_.numbers); next < end;
           ++next) {
        if (!std::ranges::binary_search(surveyed_.groups, GroupId(next)))
          deleted.emplace_back(next);
      }
      const auto remove = [&](std::size_t i) { return admin::delete_group(cluster, deleted[i]); };
      (void)target_->run(admin::when_each(deleted.size(), backup::kQuestionsMax, remove));
    }
  }

  [[nodiscard]] backup::Origin origin_of(GroupId group) const {
    return {cluster_id_of(surveyed_.name), group, surveyed_.founding};
  }

  /// Ends the copy of a group that is deleted at the source, or left out. Returns the next one.
  std::map<GroupId, Log>::iterator drop(std::map<GroupId, Log>::iterator at) {
    if (at->second.copier && at->second.problem.empty() && !left_out_.contains(at->first))
      deleted_.push_back(std::move(*at->second.copier));
    return logs_.erase(at);
  }

  /// Without a source, only current notes show that a group is a copy, and may lose its name.
  void note_places_of_deleted() {
    while (!deleted_.empty()) {
      backup::Copier copier = std::move(deleted_.back());
      deleted_.pop_back();
      try {
        (void)copier.note_place();
      } catch (const backup::NoSuchGroup&) {
        continue;  // the operator has deleted the copy too
      }
    }
  }

  /// True if the target's group has notes of this source, and nobody else has appended since.
  [[nodiscard]] bool is_copy(GroupId group) try {
    const auto noted = backup::noted_place(origin_of(group), {*target_, group});
    if (!noted || noted->is_current) return noted.has_value();
    const auto log = logs_.find(group);
    if (log == logs_.end()) return false;
    log->second.copier->doubt();
    return log->second.copier->locate();
  } catch (const backup::PlaceLost&) {
    return false;
  }

  /// Clients find a log by its name, so no entry is copied while the names differ. Only copies lose
  /// a name. Returns false if the place of the copy is not known yet.
  [[nodiscard]] bool copy_name(GroupId group, backup::Copier& copier) {
    const auto name_in = [group](const GroupNames& names) {
      return names.contains(group) ? names.at(group) : std::string();
    };
    const std::string name = name_in(surveyed_.names), own = name_in(target_names_);
    if (own == name) return true;
    copier.doubt();
    if (!copier.locate()) return false;
    if (!own.empty() && !is_copy(group))
      throw Failure(fmt::format(
          "group {0} of --to has the name {1}, and that of --cluster has {2}. Rename it there with "
          "'sluice group set', or give --except {0}",
          group.value(), own, name.empty() ? "none" : "the name " + name));
    if (const auto holder = group_named(target_names_, name)) {
      if (!is_copy(*holder))
        throw Failure(
            fmt::format("group {0} of --to has the name {1}, and is not known to be a copy. Free "
                        "the name there "
                        "with 'sluice group set {0} --no-name', or give --except {2}",
                        holder->value(), name, group.value()));
      set_name(*holder, "");
    }
    set_name(group, name);
    return true;
  }

  void set_name(GroupId group, const std::string& name) {
    const auto named = target_->run(admin::set_name(target_->cluster(), group, name));
    if (!named && named.error().unknown) target_->fail(named.error().code);
    if (!named)
      throw Failure(fmt::format("group {} of --to does not {}: {}", group.value(),
                                name.empty() ? "lose its name" : "get the name " + name,
                                named.error().message));
    target_names_.erase(group);
    if (!name.empty()) target_names_.emplace(group, name);
  }

  /// Runs `work` for one group. With --all its failure does not stop the others, unless `clusters`
  /// are down.
  template <class Work>
  void attempt(GroupId group, std::initializer_list<backup::Endpoint*> clusters, Work work) {
    try {
      work();
    } catch (const Stopped&) {
      throw;
    } catch (const Failure& why) {
      if (!all_) throw;
      const bool may_pass = dynamic_cast<const backup::Unavailable*>(&why) != nullptr;
      if (may_pass) {
        for (backup::Endpoint* cluster : clusters) (void)backup::survey(*cluster);
      }
      Log& log = logs_.at(group);
      if (log.problem != why.what())
        fmt::print(stderr, "sluice copy: group {} stands still: {}\n", group.value(), why.what());
      log.problem = why.what();
      log.may_pass = may_pass;
      log.retry_ns = follow_ ? monotonic_ns() + kSurveyNs : ~std::uint64_t{0};
      if (log.copier) log.copier->doubt();
    }
  }

  void find_ends() {
    const std::uint64_t now_ns = monotonic_ns();
    const auto find = [&](std::span<const GroupId> groups) {
      const auto ends = backup::ends_of(*source_, groups);
      if (!all_ && ends.empty()) source_->fail(Errc::kUnknownGroup, groups[0]);
      for (const GroupId group : groups) {
        if (!ends.contains(group)) {
          drop(logs_.find(group));
          continue;
        }
        Log& log = logs_.at(group);
        log.end = ends.at(group).commit_index;
        log.owner = ends.at(group).config.value_or(GroupConfig{}).owner;
        log.end_ns = now_ns;
        log.end_is_new = true;
      }
    };
    std::vector<GroupId> groups;
    for (const auto& [group, log] : logs_) {
      if ((log.end && !log.may_pass) || now_ns >= log.retry_ns) groups.push_back(group);
    }
    try {
      find(groups);
    } catch (const Stopped&) {
      throw;
    } catch (const Failure&) {
      if (!all_) throw;
      (void)backup::survey(*source_);
      for (const GroupId group : groups) attempt(group, {&*source_}, [&] { find({&group, 1}); });
    }
  }

  /// Gives each group one step. Returns true if all have reached their ends, or stand still.
  bool copy_round() {
    bool done = true;
    for (auto at = logs_.begin(); at != logs_.end();) {
      const GroupId group = at->first;
      Log& log = at->second;
      bool stays = true;
      if (log.end && monotonic_ns() >= log.retry_ns) {
        attempt(group, {&*source_, &*target_}, [&] {
          stays = step(group, log);
          done &= !stays || log.copier->has_reached(*log.end);
          log.problem.clear();
          log.may_pass = false;
        });
      }
      at = stays ? std::next(at) : drop(at);
    }
    measure_lag();
    return done;
  }

  /// Returns false if the group needs no copy any more.
  bool step(GroupId group, Log& log) try {
    // A step can read beyond the end.
    if (std::exchange(log.end_is_new, false) &&
        std::max(log.next(), Index(from_)) > log.end->next())
      throw Failure(fmt::format("group {} ends at index {}, before --from or the end of its copy",
                                group.value(), log.end->value()));
    if (all_ && !copy_name(group, *log.copier)) return true;
    if (!log.problem.empty() || !log.copier->has_reached(*log.end))
      copied_ += log.copier->step(*log.end);
    log.copier->copy_owner(log.owner);
    return true;
  } catch (const backup::PlaceLost&) {
    if (!all_ || !backup::is_offsets_group({*source_, group})) throw;
    fmt::print(stderr,
               "group {} is left out: it has offsets of consumers, which a copy cannot use\n",
               group.value());
    left_out_.insert(group);
    return false;
  } catch (const backup::NoSuchGroup&) {
    if (!all_) throw;
    // It was deleted, or it is so new that a node has not made it yet.
    if (backup::ends_of(*source_, {&group, 1}).empty()) return false;
    if (!std::ranges::binary_search(backup::survey(*target_).groups, group)) throw;
    return true;
  }

  /// No request waits for several groups, so they are asked in turn: a thousand a second at most.
  void wait_for_entries() {
    if (all_) return source_->pause(std::max<std::uint64_t>(logs_.size(), 100) * 1'000'000);
    constexpr std::uint32_t kCommitWaitMs = 500;
    const GroupId group(group_);
    (void)source_->run(source_->cluster().read({.group = group,
                                                .from = logs_.at(group).next(),
                                                .count_max = 1,
                                                .wait_ms = kCommitWaitMs,
                                                .level = client::ReadLevel::kCommitted}));
  }

  /// The age of the oldest entry that the copy may lack. Empty: not known.
  [[nodiscard]] std::optional<std::uint64_t> lag_of(const Log& log, std::uint64_t now_ns) {
    constexpr std::uint64_t kClockErrorNsMax = 60 * kSecondNs;
    std::optional<std::uint64_t> age_ns;
    if (log.whole_ns != 0) age_ns = now_ns - log.whole_ns;
    const std::uint64_t wall_ns = source_->wall_ns(),
                        time_ns = log.copier ? log.copier->time_ns() : 0;
    if (time_ns == 0 || time_ns > wall_ns + kClockErrorNsMax) return age_ns;
    const std::uint64_t by_time_ns =
        std::max(wall_ns - std::min(wall_ns, time_ns), now_ns - log.end_ns);
    return std::min(age_ns.value_or(by_time_ns), by_time_ns);
  }

  void measure_lag() {
    if (surveyed_.name.empty()) return;
    const std::uint64_t now_ns = monotonic_ns();
    std::uint64_t entries = 0, age_ns = 0, failed = 0;
    bool has_ends = true, has_ages = true;
    for (auto& [group, log] : logs_) {
      failed += log.problem.empty() ? 0u : 1u;
      has_ends &= log.end.has_value();
      if (log.end && log.next() > *log.end) {
        log.whole_ns = log.end_ns;
      } else if (log.end) {
        entries += log.end->next() - std::max(log.next(), Index(1));
      }
      const auto lag_ns = lag_of(log, now_ns);
      has_ages &= lag_ns.has_value();
      age_ns = std::max(age_ns, lag_ns.value_or(0));
    }
    lag_entries_ = entries;
    groups_failed_ = failed;
    complete_ns_ = now_ns - age_ns;
    knows_entries_ = has_ends || entries > 0;
    knows_seconds_ = has_ages;
  }

  [[nodiscard]] double lag_entries() const {
    return knows_entries_ ? static_cast<double>(lag_entries_)
                          : std::numeric_limits<double>::infinity();
  }

  /// It also grows while the source does not answer.
  [[nodiscard]] double lag_seconds() const {
    if (!knows_seconds_) return std::numeric_limits<double>::infinity();
    const std::uint64_t complete_ns = complete_ns_;
    return static_cast<double>(monotonic_ns() - complete_ns) / 1e9;
  }

  void report_if_due() {
    if (monotonic_ns() >= reported_ns_ + 10 * kSecondNs) report();
  }

  void report() {
    reported_ns_ = monotonic_ns();
    fmt::print("{} copied {}, lag {:.0f} entries, {:.1f} s\n", moment_text(source_->wall_ns()),
               copied_.load(), lag_entries(), lag_seconds());
    std::fflush(stdout);
  }

  /// On the thread of the server.
  [[nodiscard]] HttpAnswer answer(std::string_view path) const {
    if (path != "/metrics") return {404, "here is /metrics\n"};
    return {200,
            single_metric("sluice_copy_entries_total", "Entries that were copied.",
                          static_cast<double>(copied_)) +
                single_metric("sluice_copy_lag_entries",
                              "Entries of the source that the copy lacks.", lag_entries()) +
                single_metric("sluice_copy_groups_failed", "Groups whose copy stands still.",
                              static_cast<double>(groups_failed_)) +
                single_metric("sluice_copy_lag_seconds", "The copy has all entries that are older.",
                              lag_seconds()) +
                process_metrics(),
            kPrometheusType};
  }

  ClusterOptions cluster_, to_;
  GroupLookup lookup_{cluster_, "--cluster"}, to_lookup_{to_, "--to"};
  std::uint32_t group_ = 0, to_group_ = 0;
  std::uint64_t from_ = 1, if_last_ = 0;
  bool all_ = false, follow_ = false, exits_on_failure_ = false;
  bool has_warned_of_open_ = false;
  std::uint64_t bytes_per_s_ = 128u << 20;
  std::string metrics_;
  std::vector<std::string> except_;

  std::optional<backup::Endpoint> source_, target_;
  backup::Survey surveyed_;  // the source
  std::set<GroupId> left_out_;
  std::map<GroupId, Log> logs_;
  std::vector<backup::Copier> deleted_;  // their groups have left the source since the last survey
  GroupNames target_names_;
  std::uint64_t surveyed_ns_ = 0, reported_ns_ = monotonic_ns();
  std::atomic<std::uint64_t> copied_ = 0, lag_entries_ = 0, groups_failed_ = 0;
  std::atomic<bool> knows_entries_ = false, knows_seconds_ = false;
  std::atomic<std::uint64_t> complete_ns_ = 0;  // the copy has all that is older; modulo 2^64
};

}  // namespace

std::unique_ptr<Command> make_copy_command() { return std::make_unique<CopyCommand>(); }

}  // namespace sluice::tools
