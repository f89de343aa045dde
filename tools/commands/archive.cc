// sluice archive: an operator's decisions about the archive that the nodes write.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "engine/admin/members.h"
#include "tools/cli/errors.h"
#include "tools/client/link.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

bool has_option(const client::NodeStatus& node) {
  return std::ranges::any_of(node.figures.listeners(), [](const ListenerReport& report) {
    return report.listener == "archive" &&
           !std::ranges::contains(report.conditions, "no_option", &ListenerCondition::name);
  });
}

class ArchiveCommand : public Command {
 public:
  const char* name() const override { return "archive"; }
  const char* summary() const override {
    return "Decides what happens when the archive of 'serve --archive' cannot go on. It needs the "
           "right 'admin' on all groups.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_changes(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, "skip, adopt or off");
    options.require("ACTION");
  }

  int run(const OptionSet&) override {
    if (action_ != "skip" && action_ != "adopt" && action_ != "off")
      throw UsageError(fmt::format("\"{}\" is no action: skip, adopt or off", action_));
    Link link(cluster_);
    const client::MembersOutcome members = ask_members(link);
    if (action_ == "skip") skip(link);
    if (action_ == "adopt") adopt(link);
    if (action_ == "off") turn_off(link, members);
    return kExitOk;
  }

 private:
  static void configure(Link& link, admin::SettingsChange change) {
    (void)link.must(admin::configure(link.cluster(), std::move(change)));
  }

  static void skip(Link& link) {
    configure(link, {.settings = {{ClusterSetting::kArchiveSkipUntilNs,
                                   link.io().wall_ns() + kArchiveSkipNs}}});
    fmt::print(
        "for {} seconds, the nodes free what is trimmed or deleted. The archive gets a gap where "
        "it lacks that\n",
        kArchiveSkipNs / 1'000'000'000);
  }

  static void adopt(Link& link) {
    constexpr std::uint64_t kPatienceMs = 60'000, kPauseMs = 200;
    configure(link, {.settings = {{ClusterSetting::kArchiveAdopt, 1}}});
    admin::Retry retry(link.cluster(),
                       kPatienceMs + archive_every_ns(ask_members(link).settings) / 1'000'000,
                       kPauseMs);
    while (ask_members(link).settings.contains(ClusterSetting::kArchiveAdopt)) {
      if (link.cluster().run(retry.again()) && !link.stopped()) continue;
      // It must not take a prefix that somebody names much later.
      (void)link.cluster().run(
          admin::configure(link.cluster(), {.unset = {ClusterSetting::kArchiveAdopt}}));
      throw Failure("the leader of group 0 has not taken the prefix: see 'sluice health'");
    }
    fmt::print("the cluster goes on with the prefix that its nodes name\n");
  }

  static void turn_off(Link& link, const client::MembersOutcome& members) {
    for (const client::Member& member : members.members) {
      if (member.state == client::Member::State::kRemoved) continue;
      if (has_option(link.run(link.cluster().figures(member.node))))
        throw Failure(fmt::format("node {} would begin it again: restart it without --archive",
                                  member.node.value()));
    }
    configure(link, {.unset = {ClusterSetting::kArchive}});
    fmt::print("the cluster has no archive. The bucket keeps its objects\n");
  }

  ClusterOptions cluster_;
  std::string action_;
};

}  // namespace

std::unique_ptr<Command> make_archive_command() { return std::make_unique<ArchiveCommand>(); }

}  // namespace sluice::tools
