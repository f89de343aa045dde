// sluice copy: follows logs into another cluster.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/backup/copier.h"
#include "tools/cli/moment.h"
#include "tools/cli/usage.h"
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
    declare_group(options, group_);
    options.flag("all", all_,
                 "copy each group into the group with its number, and create the missing ones");
    options.list("to", to_.cluster, "HOST:PORT,...", "addresses of the nodes that get the copy");
    options.text("to-cluster-id", to_.cluster_id, "NAME", "name of their cluster");
    to_.login.declare(options, "to-");
    for (const char* name : {"to", "to-cluster-id"}) options.require(name);
    options.number("to-group", to_group_, {0, 0xFFFF'FFFF},
                   "the group that gets the copy; nobody else may append to it (default: --group)");
    options.number("from", from_, {1},
                   "leave out the entries before this index (default: go on where the copy ends)");
    options.number("if-last", if_last_, {0},
                   "with --from: go on although the target does not end with a copy, if its last "
                   "entry has this index");
    options.flag(
        "follow", follow_,
        "copy new entries until a signal stops it, and wait for clusters that do not answer");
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
    if (!options.given("to-group")) to_group_ = group_;
    if (!options.given_here("from")) from_ = 0;
    to_.timeout_ms = cluster_.timeout_ms;
    to_.batch_bytes_max = 16u << 20;
    source_.emplace(cluster_, "--cluster", bytes_per_s_);
    target_.emplace(to_, "--to");
    complete_ns_ = monotonic_ns();
    std::optional<HttpServer> server;
    if (!metrics_.empty())
      server.emplace(metrics_, [this](std::string_view path) { return answer(path); });
    if (follow_) {
      follow();
    } else {
      find_groups();
      find_ends();
      while (!copy_round()) report_if_due();
    }
    report();
    return kExitOk;
  }

 private:
  static constexpr std::uint64_t kSecondNs = 1'000'000'000;

  void follow() try {
    std::string trouble;
    for (std::uint64_t survey_ns = 0;; report_if_due()) {
      try {
        if (survey_ns == 0 || (all_ && monotonic_ns() > survey_ns + 5 * kSecondNs)) {
          find_groups();
          survey_ns = monotonic_ns();
        }
        find_ends();
        if (copy_round()) wait_for_entries();
        trouble.clear();
      } catch (const backup::Unavailable& why) {
        if (std::exchange(trouble, why.what()) != why.what())
          fmt::print(stderr, "sluice copy: {}; trying on\n", trouble);
        measure_lag();
        source_->pause(kSecondNs / 5);
      }
    }
  } catch (const Stopped&) {
    measure_lag();
  }

  void find_groups() {
    const backup::Remote::Survey source = source_->survey(), target = target_->survey();
    if (source.name == target.name && (all_ || group_ == to_group_))
      throw UsageError(fmt::format("both clusters are named {}: a log cannot be copied into itself",
                                   source.name));
    if (!target_->takes_copies())
      throw Failure("--to: a node is too old to take copies: upgrade it");
    if (all_) {
      source_->require_all_groups(source);
      target_->add_groups(target.numbers, source);
    }
    groups_ = all_ ? source.groups : std::vector{GroupId(group_)};
    for (const GroupId group : groups_) {
      copiers_.try_emplace(group, backup::LogAt{*source_, group},
                           backup::LogAt{*target_, all_ ? group : GroupId(to_group_)},
                           cluster_id_of(target.name), Index(from_), Index(if_last_));
    }
  }

  void find_ends() {
    const std::uint64_t now_ns = monotonic_ns();
    if (all_) {
      ends_ = source_->ends(groups_);
    } else {
      ends_.insert_or_assign(GroupId(group_), source_->end(GroupId(group_)));
    }
    ends_ns_ = now_ns;
    std::erase_if(copiers_, [this](const auto& one) {
      return !std::ranges::binary_search(groups_, one.first);
    });
    for (const auto& [group, end] : ends_) {
      if (std::max(copiers_.at(group).next(), Index(from_)) > end.commit_index.next())
        throw Failure(fmt::format("group {} ends at index {}, before --from or the end of its copy",
                                  group.value(), end.commit_index.value()));
    }
  }

  /// Gives each group one step. Returns true if all have reached their ends.
  bool copy_round() {
    for (auto at = ends_.begin(); at != ends_.end();) {
      const GroupId group = at->first;
      try {
        backup::Copier& copier = copiers_.at(group);
        if (copier.next() <= at->second.commit_index)
          copied_ += copier.step(at->second.commit_index);
        ++at;
      } catch (const backup::NoSuchGroup&) {
        if (!all_) throw;
        // It was deleted, or it is so new that a node has not made it yet.
        const bool deleted = source_->ends({&group, 1}).empty();
        if (!deleted && !std::ranges::binary_search(target_->survey().groups, group)) throw;
        at = deleted ? ends_.erase(at) : std::next(at);
      }
    }
    measure_lag();
    return lag_entries_ == 0;
  }

  /// No request waits for several groups, so they are asked in turn: a thousand a second at most.
  void wait_for_entries() {
    if (all_) return source_->pause(std::max<std::uint64_t>(groups_.size(), 100) * 1'000'000);
    source_->wait_for(GroupId(group_), copiers_.at(GroupId(group_)).next());
  }

  void measure_lag() {
    if (ends_.empty()) return;
    const std::uint64_t wall_ns = source_->wall_ns(), now_ns = monotonic_ns();
    std::uint64_t entries = 0, age_ns = now_ns - ends_ns_;
    for (const auto& [group, end] : ends_) {
      const backup::Copier& copier = copiers_.at(group);
      if (copier.next() > end.commit_index) continue;
      entries += end.commit_index.next() - copier.next();
      age_ns =
          std::max(age_ns, copier.time_ns() == 0 ? now_ns - complete_ns_
                                                 : wall_ns - std::min(wall_ns, copier.time_ns()));
    }
    lag_entries_ = entries;
    complete_ns_ = now_ns - age_ns;
  }

  /// It also grows while the source does not answer.
  [[nodiscard]] double lag_seconds() const {
    const std::uint64_t complete_ns = complete_ns_;
    return static_cast<double>(monotonic_ns() - complete_ns) / 1e9;
  }

  void report_if_due() {
    if (monotonic_ns() >= reported_ns_ + 10 * kSecondNs) report();
  }

  void report() {
    reported_ns_ = monotonic_ns();
    fmt::print("{} copied {}, lag {} entries, {:.1f} s\n", moment_text(source_->wall_ns()),
               copied_.load(), lag_entries_.load(), lag_seconds());
    std::fflush(stdout);
  }

  /// On the thread of the server.
  [[nodiscard]] HttpAnswer answer(std::string_view path) const {
    if (path != "/metrics") return {404, "here is /metrics\n"};
    return {
        200,
        single_metric("sluice_copy_entries_total", "Entries that were copied.",
                      static_cast<double>(copied_)) +
            single_metric("sluice_copy_lag_entries", "Entries of the source that the copy lacks.",
                          static_cast<double>(lag_entries_)) +
            single_metric("sluice_copy_lag_seconds", "The copy has all entries that are older.",
                          lag_seconds()) +
            process_metrics(),
        kPrometheusType};
  }

  ClusterOptions cluster_, to_;
  std::uint32_t group_ = 0, to_group_ = 0;
  std::uint64_t from_ = 1, if_last_ = 0;
  bool all_ = false, follow_ = false;
  std::uint64_t bytes_per_s_ = 128u << 20;
  std::string metrics_;

  std::optional<backup::Remote> source_, target_;
  std::vector<GroupId> groups_;  // rising
  std::map<GroupId, backup::Copier> copiers_;
  std::map<GroupId, client::LogEndOutcome> ends_;  // of the source, at ends_ns_
  std::uint64_t ends_ns_ = 0, reported_ns_ = monotonic_ns();
  std::atomic<std::uint64_t> copied_ = 0, lag_entries_ = 0;
  std::atomic<std::uint64_t> complete_ns_ = 0;  // the copy has all that is older; modulo 2^64
};

}  // namespace

std::unique_ptr<Command> make_copy_command() { return std::make_unique<CopyCommand>(); }

}  // namespace sluice::tools
