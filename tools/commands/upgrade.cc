// sluice upgrade: the cluster begins to use the formats of its new program.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <thread>

#include "tools/cli/errors.h"
#include "tools/cli/stop_signal.h"
#include "tools/cli/usage.h"
#include "tools/client/formats.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class UpgradeCommand : public Command {
 public:
  const char* name() const override { return "upgrade"; }
  const char* summary() const override {
    return "Activates the newest formats, after all nodes run the new version. The cluster serves "
           "meanwhile. This prevents a downgrade. Old clients keep working.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_changes(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.flag("check", check_, "change nothing: show what is active and what is possible");
    options.flag("strict", strict_,
                 "fail whenever a feature cannot be activated. Without it, that is a warning if "
                 "all features of version 0.3.0 are active");
  }

  int run(const OptionSet&) override {
    const AllNodes all = ask_all_nodes(cluster_);
    if (!all.reachable())
      throw Failure(fmt::format("no node can be reached{}: check --cluster", all.refusal));
    const Formats formats = formats_of(all);
    if (formats.active != 0 && formats.missing() == 0) return nothing_to_do(formats);
    const StopSignal stop([] {});
    try {
      upgrade(all, formats, stop);
      return kExitOk;
    } catch (const Failure& failure) {
      // 0.3.0 had nothing to do in such a cluster, so its scripts expect a success in any state.
      if (strict_ || stop.stopped() || !has_all(formats.active, kFeaturesOf030)) throw;
      fmt::print(stderr, "sluice upgrade: warning: not active yet: {}: {}\n",
                 features_text(formats.missing()), failure.what());
      if (!has_asked_) return nothing_to_do(formats);
      fmt::print("the upgrade may have begun. Active: {}\n", features_text(formats.active));
      return kExitOk;
    }
  }

 private:
  static constexpr Features kFeaturesOf030 = kRedisImport - 1;

  static int nothing_to_do(const Formats& formats) {
    fmt::print("nothing to do. Active: {}\n", features_text(formats.active));
    return kExitOk;
  }

  void upgrade(const AllNodes& all, const Formats& formats, const StopSignal& stop) {
    if (!formats.begun.empty()) fmt::print("{}\n", formats.begun);
    if (!formats.obstacle.empty()) throw Failure(formats.obstacle);
    if (check_) {
      return fmt::print("active: {}\npossible: {}\n", features_text(formats.active),
                        features_text(formats.missing()));
    }
    wait_for_groups_of_removed(all);
    if (stop.stopped()) throw Failure("stopped before the upgrade began");
    has_asked_ = true;
    activate(formats.offered, stop);
    fmt::print("upgraded. Active: {}\n", features_text(formats.offered));
  }

  /// A removed node may have the old program. The others will refuse it, so no group may need it.
  void wait_for_groups_of_removed(const AllNodes& all) const {
    const auto is_removed = [](const client::Member& member) {
      return member.state == client::Member::State::kRemoved;
    };
    if (std::ranges::none_of(all.members, is_removed)) return;
    const auto report = [](const std::string& line) { fmt::print(stderr, "{}\n", line); };
    if (!wait_for_groups(cluster_, ask_members(cluster_, {.timeout_ms = cluster_.timeout_ms}),
                         report, Leaderless::kAll))
      throw Failure("stopped before the upgrade began");
  }

  void activate(Features features, const StopSignal& stop) const {
    const std::uint64_t end_ns = monotonic_ns() + cluster_.timeout_ms * std::uint64_t{1'000'000};
    do {
      // Each time: the node that was asked can stop before it has stored anything.
      (void)ask_members(cluster_, {.change = client::MembersOptions::Change::kUpgrade,
                                   .timeout_ms = cluster_.timeout_ms});
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
      if (has_all(formats_of(ask_all_nodes(cluster_)).active, features)) return;
    } while (monotonic_ns() < end_ns && !stop.stopped());
    throw Failure(
        "the upgrade has begun, but not all nodes have stored it. It goes on by itself when all "
        "run and have disk space; 'sluice upgrade --check' shows the result");
  }

  ClusterOptions cluster_;
  bool check_ = false;
  bool strict_ = false;
  bool has_asked_ = false;  // a node may have stored the new features
};

}  // namespace

std::unique_ptr<Command> make_upgrade_command() { return std::make_unique<UpgradeCommand>(); }

}  // namespace sluice::tools
