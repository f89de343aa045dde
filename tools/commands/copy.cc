// sluice copy: follows logs into another cluster.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "tools/backup/copier.h"
#include "tools/backup/copy_protections.h"
#include "tools/backup/quiet_logs.h"
#include "tools/backup/survey.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/client/group_lookup.h"
#include "tools/commands/commands.h"
#include "tools/commands/copy_figures.h"
#include "tools/monitor/http_server.h"
#include "wire/checksum.h"
#include "wire/feature_set.h"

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
                 "give them their names. The target also gets the users, the access mode and the "
                 "settings");
    options.list("except", except_, "GROUP,...", "with --all: leave out these groups");
    options.list("without", without_, "WHAT,...",
                 "do not copy these: users (with the access mode), settings, fsync (the "
                 "policies of groups), or retention (that a group keeps all entries)");
    options.flag("to-open", to_open_,
                 "copy the entries of a cluster with users although the target admits clients "
                 "without a login");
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
                 "after a gap, or the target refuses the users (default: copy the rest on, and try "
                 "again)");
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
    for (const std::string& what : without_) {
      if (what != "users" && what != "settings" && what != "fsync" && what != "retention")
        throw UsageError(
            fmt::format("--without: \"{}\" is not users, settings, fsync or retention", what));
    }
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
    target_.emplace(*source_, to_, "--to");
    const auto takes = [&](const char* what) { return std::ranges::count(without_, what) == 0; };
    // Rights name the numbers of groups, which only --all keeps.
    protections_.emplace(*source_, *target_,
                         backup::CopyProtections::Wanted{.users = all_ && takes("users"),
                                                         .settings = all_ && takes("settings"),
                                                         .fsync = takes("fsync"),
                                                         .retention = takes("retention"),
                                                         .may_expose = to_open_});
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
    if (const auto missing = protections_->missing(!follow_); !missing.empty())
      throw Failure(fmt::format(
          "--to has the entries, but not all that protects them. To accept that: --without {}",
          fmt::join(missing, ",")));
    return kExitOk;
  }

  /// The number of a named group means nothing in another cluster.
  [[nodiscard]] std::uint32_t default_target() {
    const std::string name = all_ ? "" : lookup_.given_name(GroupId(group_));
    return name.empty() ? group_ : to_lookup_.find(name).value();
  }

  static constexpr std::uint64_t kSecondNs = 1'000'000'000;
  static constexpr std::uint64_t kSurveyNs = 5 * kSecondNs, kSurveyNsPerLog = 50'000;
  /// Among more logs, it finds the resting ones in the lists of the nodes, and leaves them alone.
  static constexpr std::size_t kWatchedMax = 2048;

  struct Log {
    std::optional<backup::Copier> copier;  // empty until the target has answered
    std::optional<Index> end;              // of the source, at end_ns
    std::uint64_t end_ns = 0;
    bool end_is_new = false;
    Index next_at_end;  // of the copy. Another command may have copied more since
    GroupOwner owner;   // of the source, at end_ns
    std::uint64_t last_token = 0;
    std::uint64_t whole_ns = 0;  // the copy has all entries from before this time; 0: not known
    std::string problem;         // why it stands still, with --all
    bool may_pass = false;
    bool is_foreign = false;     // the target's group does not take this copy
    bool is_taken_over = false;  // by applications
    std::uint64_t retry_ns = 0;
    Task<> watch;  // it runs while `end` is known to be the end

    [[nodiscard]] bool has_failed() const { return !problem.empty() && !may_pass; }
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
    protect();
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
    const std::vector<GroupId> groups =
        groups_with([](const Log& log) { return log.copier && log.problem.empty(); });
    const auto note = [&](std::size_t i) -> Task<bool> {
      backup::Copier& copier = *logs_.at(groups[i]).copier;
      if (co_await copier.note_place()) co_return true;
      copier.prepare_to_end();
      const Index none{};
      (void)co_await copier.step(none);
      co_return true;
    };
    (void)target_->run(admin::when_each(groups.size(), backup::kQuestionsMax, note));
  } catch (const Failure& why) {
    if (dynamic_cast<const Stopped*>(&why) == nullptr)
      fmt::print(stderr, "sluice copy: the last position is not noted: {}\n", why.what());
  }

  /// The source comes first in each round, so that the lag is right while the target is down.
  void follow() try {
    std::string trouble;
    for (std::uint64_t survey_ns = 0;; report_if_due()) {
      bool has_source = false;
      try {
        const bool surveys = !trouble.empty() || monotonic_ns() >= survey_ns;
        if (surveys) survey_source();
        find_ends();
        has_source = true;
        measure_lag();
        if (surveys) {
          survey_target();
          check_targets();
          protect();
          // Surveys of many logs take at most a fifth of the time.
          survey_ns = monotonic_ns() + std::max(kSurveyNs, logs_.size() * kSurveyNsPerLog);
        }
        const bool is_at_ends = copy_round();
        if (has_to_end()) return note_places();
        if (is_at_ends) wait_for_entries();
        trouble.clear();
      } catch (const backup::Unavailable& why) {
        if (std::exchange(trouble, why.what()) != why.what())
          fmt::print(stderr, "sluice copy: {}; trying on\n", trouble);
        measure_lag();
        if (!has_source) check_targets_alone();
        if (has_to_end()) return note_places();
        source_->pause(kSecondNs / 5);
      }
    }
  } catch (const Stopped&) {
    note_places();
    measure_lag();
  }

  [[nodiscard]] bool has_to_end() const {
    if (exits_on_failure_ && (!failed_groups().empty() || !protections_->missing(false).empty()))
      return true;
    const auto all = logs_ | std::views::values;
    if (std::ranges::none_of(all, &Log::is_taken_over) ||
        !std::ranges::all_of(all, &Log::has_failed))
      return false;
    fmt::print(stderr, "sluice copy: --to was handed over, and no group is left to copy\n");
    return true;
  }

  /// Without new entries, nothing else would notice a hand-over.
  void check_targets() {
    const auto can_go_on = [](const Log& log) { return log.copier && !log.has_failed(); };
    std::vector<GroupId> groups = groups_with(can_go_on);
    const backup::QuietLogs quiet = quiet_logs(*target_, standby_);
    std::erase_if(groups, [&](GroupId group) {
      const backup::QuietEnd* const end = quiet.find(group);
      return end != nullptr && logs_.at(group).copier->has_left_it_at(end->last);
    });
    for_each(groups, {&*target_}, [](GroupId, Log& log) { return log.copier->check_target(); });
  }

  [[nodiscard]] bool is_watched() const { return logs_.size() <= kWatchedMax; }
  [[nodiscard]] backup::QuietLogs quiet_logs(backup::Endpoint& at,
                                             const backup::Survey& survey) const {
    return is_watched() ? backup::QuietLogs() : backup::QuietLogs(at, survey);
  }

  /// At a failover the source is down.
  void check_targets_alone() try { check_targets(); } catch (const backup::Unavailable&) {
    return;  // the next round tries again
  }

  /// It comes before the entries, but only a target that takes the copy may be changed.
  void protect() {
    // A group that was just created may need another try.
    while (!locate_copies()) report_if_due();
    std::map<GroupId, GroupId> copies;
    std::optional<GroupId> foreign;
    for (const auto& [group, log] : logs_) {
      if (log.is_foreign) foreign = group;
      if (!log.is_foreign && log.next() != Index{}) copies.emplace(group, target_of(group));
    }
    for (const GroupId group : protections_->carry(surveyed_, standby_, copies, foreign))
      logs_.at(group).copier->doubt();
    figures_.set_protections_failed(protections_->missing(true).size());
    protections_->refuse_exposure(surveyed_, standby_, /*is_final=*/true);
  }

  [[nodiscard]] GroupId target_of(GroupId group) const { return all_ ? group : GroupId(to_group_); }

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
      if (left_out_.contains(group) || is_directory(group)) continue;
      const auto [at, is_new] = logs_.try_emplace(group);
      if (is_new) at->second.whole_ns = surveyed_ns_;  // it did not exist then
    }
    surveyed_ns_ = monotonic_ns();
  }

  void survey_target() {
    standby_ = backup::survey(*target_);
    if (surveyed_.name == standby_.name && (all_ || group_ == to_group_))
      throw UsageError(fmt::format("both clusters are named {}: a log cannot be copied into itself",
                                   standby_.name));
    protections_->refuse_exposure(surveyed_, standby_, /*is_final=*/false);
    if (all_) add_groups(standby_.numbers);
    if (all_) assign_directory();
    note_places_of_deleted();
    for (auto& [group, log] : logs_) {
      if (log.copier) continue;
      log.copier.emplace(backup::LogAt{*source_, group}, origin_of(group),
                         backup::LogAt{*target_, target_of(group)}, cluster_id_of(standby_.name),
                         Index(from_), Index(if_last_));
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

  /// The target indexes its names itself.
  [[nodiscard]] bool is_directory(GroupId group) const {
    const client::GroupState* const row = surveyed_.row_of(group);
    return (group == surveyed_.directory_group && group != GroupId(0)) ||
           (row != nullptr && row->owner.kind == GroupOwner::Kind::kDirectory);
  }

  /// A new group for the target's directory would take a number that the source gives later. So it
  /// gets the number of the source's directory, or waits until there is one.
  void assign_directory() {
    const GroupId group = surveyed_.directory_group;
    if (standby_.directory_group != GroupId(0) || assigned_ == group ||
        (group == GroupId(0) && surveyed_.names.empty()) ||
        !has_all(standby_.node.features, kGroupConfig))
      return;
    if (group != GroupId(0)) {
      const client::LogEndOutcome end = target_->run(
          target_->cluster().log_end(client::LogEndOptions{.group = group, .with_config = true}));
      const bool is_unused = end.data_index == Index{} && !standby_.names.contains(group) &&
                             end.config.value_or(GroupConfig{}) == GroupConfig{};
      if (end.code != Errc::kOk || !is_unused) return;
    }
    const client::MembersOptions request{.change = client::MembersOptions::Change::kAssignDirectory,
                                         .group = group};
    const Errc code = target_->run(target_->cluster().members(request)).code;
    if (code == Errc::kOk) assigned_ = group;
    if (is_unknown(code) || code == Errc::kUnreachable) target_->fail(code);
  }

  [[nodiscard]] backup::Origin origin_of(GroupId group) const {
    return {cluster_id_of(surveyed_.name), group, surveyed_.founding};
  }

  /// Ends the copy of a group that is deleted at the source, or left out.
  void drop(GroupId group) {
    const auto at = logs_.find(group);
    if (at->second.copier && at->second.problem.empty() && !left_out_.contains(at->first))
      deleted_.push_back(std::move(*at->second.copier));
    logs_.erase(at);
  }

  /// Without a source, only current notes show that a group is a copy, and may lose its name.
  void note_places_of_deleted() {
    while (!deleted_.empty()) {
      backup::Copier copier = std::move(deleted_.back());
      deleted_.pop_back();
      try {
        (void)target_->run(copier.note_place());
      } catch (const backup::NoSuchGroup&) {
        continue;  // the operator has deleted the copy too
      }
    }
  }

  /// True if the target's group has notes of this source, and nobody else has appended since.
  [[nodiscard]] bool is_copy(GroupId group) try {
    const auto noted = target_->run(backup::noted_place(origin_of(group), {*target_, group}));
    if (!noted || noted->is_current) return noted.has_value();
    const auto log = logs_.find(group);
    if (log == logs_.end()) return false;
    log->second.copier->doubt();
    return target_->run(log->second.copier->locate());
  } catch (const backup::PlaceLost&) {
    return false;
  }

  [[nodiscard]] static std::string name_in(const backup::Survey& cluster, GroupId group) {
    return cluster.names.contains(group) ? cluster.names.at(group) : std::string();
  }
  /// Clients find a log by its name, so no entry is copied while the names differ.
  [[nodiscard]] bool lacks_name(GroupId group) const {
    return all_ && name_in(surveyed_, group) != name_in(standby_, group);
  }

  /// Only copies lose a name. Precondition: the copy is located.
  void copy_name(GroupId group) {
    const std::string name = name_in(surveyed_, group), own = name_in(standby_, group);
    if (!own.empty() && !is_copy(group))
      throw Failure(fmt::format(
          "group {0} of --to has the name {1}, and that of --cluster has {2}. Rename it there with "
          "'sluice group set', or give --except {0}",
          group.value(), own, name.empty() ? "none" : "the name " + name));
    if (const auto holder = group_named(standby_.names, name)) {
      if (!is_copy(*holder))
        throw Failure(
            fmt::format("group {0} of --to has the name {1}, and is not known to be a copy. Free "
                        "the name there "
                        "with 'sluice group set {0} --no-name', or give --except {2}",
                        holder->value(), name, group.value()));
      target_->run(set_name(*holder, ""));
    }
    target_->run(set_name(group, name));
  }

  /// Names those copies side by side that have no name yet, and want a free one.
  void copy_new_names(std::vector<GroupId> groups) {
    std::erase_if(groups, [this](GroupId group) { return standby_.names.contains(group); });
    if (groups.size() < 2) return;
    std::set<std::string_view> taken;
    for (const auto& [group, name] : standby_.names) taken.insert(name);
    std::erase_if(groups, [&](GroupId group) { return taken.contains(surveyed_.names.at(group)); });
    for_each(groups, {&*source_, &*target_},
             [this](GroupId group, Log&) { return set_name(group, surveyed_.names.at(group)); });
  }

  Task<> set_name(GroupId group, std::string name) {
    const auto named = co_await admin::set_name(target_->cluster(), group, name);
    if (!named && named.error().unknown) target_->fail(named.error().code);
    if (!named)
      throw Failure(fmt::format("group {} of --to does not {}: {}", group.value(),
                                name.empty() ? "lose its name" : "get the name " + name,
                                named.error().message));
    standby_.names.erase(group);
    if (!name.empty()) standby_.names.emplace(group, name);
  }

  template <class Wanted>
  [[nodiscard]] std::vector<GroupId> groups_with(Wanted is_wanted) const {
    std::vector<GroupId> groups;
    for (const auto& [group, log] : logs_) {
      if (is_wanted(log)) groups.push_back(group);
    }
    return groups;
  }

  using Clusters = std::initializer_list<backup::Endpoint*>;

  /// Runs `work` for one group. With --all its failure does not stop the others, unless `clusters`
  /// are down.
  void attempt(GroupId group, Clusters clusters, const std::function<void()>& work) {
    try {
      work();
    } catch (const Stopped&) {
      throw;
    } catch (const Failure& why) {
      if (!all_) throw;
      const bool may_pass = dynamic_cast<const backup::Unavailable*>(&why) != nullptr;
      if (may_pass) {
        for (backup::Endpoint* cluster : clusters) backup::bare_survey(*cluster);
      }
      Log& log = logs_.at(group);
      if (log.problem != why.what())
        fmt::print(stderr, "sluice copy: group {} stands still: {}\n", group.value(), why.what());
      log.problem = why.what();
      log.may_pass = may_pass;
      log.is_taken_over = dynamic_cast<const backup::TakenOver*>(&why) != nullptr;
      log.is_foreign |= log.is_taken_over;
      log.retry_ns = follow_ ? monotonic_ns() + kSurveyNs : ~std::uint64_t{0};
      if (log.copier) log.copier->doubt();
    }
  }

  /// As attempt(), for many groups side by side. It drops those that need no copy any more.
  void for_each(std::span<const GroupId> groups, Clusters clusters,
                const std::function<Task<>(GroupId, Log&)>& work) {
    while (!groups.empty()) {
      std::map<GroupId, std::exception_ptr> failures;
      std::size_t begun = 0;
      bool may_be_down = false;  // then each further group would wait for its time-out
      const auto begin = [&](std::size_t i) -> Task<bool> {
        if (may_be_down) co_return false;
        ++begun;
        try {
          co_await work(groups[i], logs_.at(groups[i]));
        } catch (const Failure& why) {
          may_be_down |= dynamic_cast<const backup::Unavailable*>(&why) != nullptr;
          failures[groups[i]] = std::current_exception();
        }
        co_return true;
      };
      (void)source_->run(admin::when_each(groups.size(), backup::kQuestionsMax, begin));
      for (const auto& failure : failures)
        attempt(failure.first, clusters, [&] { judge(failure.first, failure.second, clusters); });
      groups = groups.subspan(begun);
    }
  }

  /// Throws the failure, unless the group needs no copy, or only another try.
  void judge(GroupId group, const std::exception_ptr& failure, Clusters clusters) try {
    std::rethrow_exception(failure);
  } catch (const backup::PlaceLost&) {
    if (!all_ || std::ranges::count(clusters, &*source_) == 0) throw;
    if (!source_->run(backup::is_offsets_group({*source_, group}))) throw;
    fmt::print(stderr,
               "group {} is left out: it has offsets of consumers, which a copy cannot use\n",
               group.value());
    left_out_.insert(group);
    drop(group);
  } catch (const backup::NoSuchGroup&) {
    if (!all_) throw;
    // It was deleted, or it is so new that a node has not made it yet.
    if (backup::ends_of(*source_, {&group, 1}).empty()) return drop(group);
    if (!std::ranges::binary_search(backup::survey(*target_).groups, group)) throw;
  }

  void find_ends() {
    const std::uint64_t now_ns = monotonic_ns();
    const auto find = [&](std::span<const GroupId> groups) {
      const auto ends = backup::ends_of(*source_, groups);
      if (!all_ && ends.empty()) source_->fail(Errc::kUnknownGroup, groups[0]);
      for (const GroupId group : groups) {
        if (!ends.contains(group)) {
          drop(group);
          continue;
        }
        Log& log = logs_.at(group);
        log.end = ends.at(group).commit_index;
        log.owner = ends.at(group).config.value_or(GroupConfig{}).owner;
        log.last_token = ends.at(group).last_token;
        log.end_ns = now_ns;
        log.end_is_new = true;
        log.next_at_end = log.next();
      }
    };
    has_news_ = false;
    std::vector<GroupId> groups = groups_with([&](const Log& log) {
      return log.watch.done() && ((log.end && !log.may_pass) || now_ns >= log.retry_ns);
    });
    const backup::QuietLogs quiet = quiet_logs(*source_, surveyed_);
    std::erase_if(groups, [&](GroupId group) {
      const backup::QuietEnd* const end = quiet.find(group);
      Log& log = logs_.at(group);
      if (end == nullptr || log.end != end->last) return false;
      log.end_ns = now_ns;
      return true;
    });
    if (groups.empty()) return;
    try {
      find(groups);
    } catch (const Stopped&) {
      throw;
    } catch (const Failure&) {
      if (!all_) throw;
      backup::bare_survey(*source_);
      for (const GroupId group : groups) attempt(group, {&*source_}, [&] { find({&group, 1}); });
    }
  }

  [[nodiscard]] std::vector<GroupId> due_groups() const {
    const std::uint64_t now_ns = monotonic_ns();
    return groups_with([&](const Log& log) { return log.end && now_ns >= log.retry_ns; });
  }

  [[nodiscard]] std::vector<GroupId> misnamed_groups() const {
    std::vector<GroupId> groups = due_groups();
    std::erase_if(groups, [this](GroupId group) {
      return !lacks_name(group) || !logs_.at(group).copier->is_located();
    });
    return groups;
  }

  /// Returns true if all are located, or stand still.
  bool locate_copies() {
    const auto is_located = [&](GroupId group) { return logs_.at(group).copier->is_located(); };
    std::vector<GroupId> groups = due_groups();
    std::erase_if(groups, is_located);
    for_each(groups, {&*source_, &*target_}, locate);
    // One that has failed before counts as standing still, also if it is due again.
    return std::ranges::all_of(groups, [&](GroupId group) {
      return !logs_.contains(group) || is_located(group) || !logs_.at(group).problem.empty();
    });
  }

  static Task<> locate(GroupId, Log& log) {
    try {
      const bool is_found = co_await log.copier->locate();
      if (is_found) log.is_foreign = false;
    } catch (const Failure& why) {
      log.is_foreign |= dynamic_cast<const backup::Unavailable*>(&why) == nullptr &&
                        dynamic_cast<const backup::NoSuchGroup*>(&why) == nullptr;
      throw;
    }
  }

  /// Gives each group one step. Returns true if all have reached their ends, or stand still.
  bool copy_round() {
    (void)locate_copies();
    copy_new_names(misnamed_groups());
    for (const GroupId group : misnamed_groups())
      attempt(group, {&*source_, &*target_}, [&] { copy_name(group); });
    for_each(due_groups(), {&*source_, &*target_},
             [this](GroupId group, Log& log) { return step(group, log); });
    measure_lag();
    return std::ranges::all_of(due_groups(), [&](GroupId group) {
      const Log& log = logs_.at(group);
      return !lacks_name(group) && log.copier->has_reached(*log.end);
    });
  }

  Task<> step(GroupId group, Log& log) {
    // A step can read beyond the end.
    if (std::exchange(log.end_is_new, false) &&
        std::max(log.next_at_end, Index(from_)) > log.end->next())
      throw Failure(fmt::format("group {} ends at index {}, before --from or the end of its copy",
                                group.value(), log.end->value()));
    if (lacks_name(group)) co_return;
    if (!log.problem.empty() || !log.copier->has_reached(*log.end)) {
      const std::uint64_t entries = co_await log.copier->step(*log.end);
      figures_.add_copied(entries);
    }
    co_await log.copier->copy_owner(log.owner);
    co_await log.copier->copy_token(log.last_token);
    log.problem.clear();
    log.may_pass = log.is_taken_over = false;
  }

  /// Each log has a read that waits at its node. These travel together, so idle logs cost few
  /// requests, and no round asks for their ends.
  void wait_for_entries() {
    for (auto& [group, log] : logs_) {
      if (!is_watched()) break;
      if (log.end && log.problem.empty() && log.watch.done()) log.watch = watch(group, log);
    }
    // A round visits each log, so one busy log must not begin them back to back.
    constexpr std::uint64_t kPauseNsPerLog = 10'000;
    source_->pause(logs_.size() * kPauseNsPerLog);
    source_->pause(kSecondNs / 2, has_news_);
  }

  /// Ends when the end of the source may have moved.
  Task<> watch(GroupId group, Log& log) {
    constexpr std::uint64_t kWaitMsMin = 500, kEarlyMs = 100;
    const auto wait_ms =
        static_cast<std::uint32_t>(std::max<std::uint64_t>(kWaitMsMin, logs_.size() / 2));
    const client::ReadOptions beyond_end{.group = group,
                                         .from = log.end->next(),
                                         .count_max = 1,
                                         .wait_ms = wait_ms,
                                         .level = client::ReadLevel::kLinearizable,
                                         .whole_batches = true};
    for (;;) {
      const std::uint64_t asked_ns = monotonic_ns();
      const admin::Read answer = co_await source_->cluster().read(beyond_end);
      if (answer.commit_index > *log.end || !is_watched()) break;
      // A node can refuse at once, or have no room for another waiting read.
      if (monotonic_ns() - asked_ns < kEarlyMs * 1'000'000)
        (void)co_await source_->cluster().sleep(kWaitMsMin);
      if (answer.code != Errc::kOk || answer.commit_index != *log.end) break;
      log.end_ns = asked_ns;
    }
    has_news_ = true;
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
    figures_.set_lag({.entries = has_ends || entries > 0 ? std::optional(entries) : std::nullopt,
                      .complete_ns = has_ages ? std::optional(now_ns - age_ns) : std::nullopt,
                      .groups_failed = failed});
  }

  void report_if_due() {
    if (monotonic_ns() >= reported_ns_ + 10 * kSecondNs) report();
  }

  void report() {
    reported_ns_ = monotonic_ns();
    fmt::print("{} {}\n", moment_text(source_->wall_ns()), figures_.line());
    std::fflush(stdout);
  }

  /// On the thread of the server.
  [[nodiscard]] HttpAnswer answer(std::string_view path) const {
    if (path != "/metrics") return {404, "here is /metrics\n"};
    return {200, figures_.metrics(), kPrometheusType};
  }

  ClusterOptions cluster_, to_;
  GroupLookup lookup_{cluster_, "--cluster"}, to_lookup_{to_, "--to"};
  std::uint32_t group_ = 0, to_group_ = 0;
  std::uint64_t from_ = 1, if_last_ = 0;
  bool all_ = false, follow_ = false, exits_on_failure_ = false;
  bool to_open_ = false;
  std::uint64_t bytes_per_s_ = 128u << 20;
  std::string metrics_;
  std::vector<std::string> except_, without_;

  std::optional<backup::Endpoint> source_, target_;
  std::optional<backup::CopyProtections> protections_;
  std::optional<GroupId> assigned_;    // as the target's directory
  backup::Survey surveyed_, standby_;  // the source and the target
  bool has_news_ = false;              // a watch has ended since find_ends()
  std::set<GroupId> left_out_;
  std::map<GroupId, Log> logs_;
  std::vector<backup::Copier> deleted_;  // their groups have left the source since the last survey
  std::uint64_t surveyed_ns_ = 0, reported_ns_ = monotonic_ns();
  CopyFigures figures_;
};

}  // namespace

std::unique_ptr<Command> make_copy_command() { return std::make_unique<CopyCommand>(); }

}  // namespace sluice::tools
