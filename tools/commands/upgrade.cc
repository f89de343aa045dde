// sluice upgrade: the cluster begins to use the formats of its new program.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>

#include "tools/cli/errors.h"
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
    options.flag("strict", strict_, "fail if a feature cannot be activated (the default)");
  }

  int run(const OptionSet&) override {
    Link link(cluster_);
    const AllNodes all = ask_all_nodes(link);
    if (!all.reachable()) throw Failure(unreached_text(all));
    const Formats formats = formats_of(all);
    if (const std::string line = floor_problem(all);
        !line.empty() && !has_all(formats.offered, kFloor))
      fmt::print(stderr, "{}\n", line);
    if (formats.active != 0 && formats.missing() == 0) {
      fmt::print("nothing to do. Active: {}\n", features_text(formats.active));
    } else {
      upgrade(link, all, formats);
    }
    return kExitOk;
  }

 private:
  void upgrade(Link& link, const AllNodes& all, const Formats& formats) const {
    if (!formats.begun.empty()) fmt::print("{}\n", formats.begun);
    if (!formats.obstacle.empty()) throw Failure(formats.obstacle);
    if (check_) {
      return fmt::print("active: {}\npossible: {}\n", features_text(formats.active),
                        features_text(formats.missing()));
    }
    wait_for_groups_of_removed(link, all);
    if (link.stopped()) throw Failure("stopped before the upgrade began");
    activate(link, formats.offered);
    fmt::print("upgraded. Active: {}\n", features_text(formats.offered));
  }

  /// A removed node may have the old program. The others will refuse it, so no group may need it.
  static void wait_for_groups_of_removed(Link& link, const AllNodes& all) {
    const auto is_removed = [](const client::Member& member) {
      return member.state == client::Member::State::kRemoved;
    };
    if (std::ranges::none_of(all.members, is_removed)) return;
    wait_for_groups(link, ask_members(link), "stopped before the upgrade began",
                    {.with_leaderless = true});
  }

  static void activate(Link& link, Features features) {
    constexpr std::uint64_t kPauseMs = 100;
    admin::Retry retry(link.cluster());
    do {
      // Each time: the node that was asked can stop before it has stored anything.
      change_catalogue(link, admin::begin_upgrade(link.cluster()));
      link.run(link.cluster().sleep(kPauseMs));
      if (has_all(formats_of(ask_all_nodes(link)).active, features)) return;
    } while (!retry.is_over());
    throw Failure(
        "the upgrade has begun, but not all nodes have stored it. It goes on by itself when all "
        "run and have disk space; 'sluice upgrade --check' shows the result");
  }

  ClusterOptions cluster_;
  bool check_ = false;
  bool strict_ = false;
};

}  // namespace

std::unique_ptr<Command> make_upgrade_command() { return std::make_unique<UpgradeCommand>(); }

}  // namespace sluice::tools
