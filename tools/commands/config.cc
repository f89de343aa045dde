// sluice config: the settings of a running cluster.

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/client/always_wait.h"
#include "tools/client/members.h"
#include "tools/client/setting_text.h"
#include "tools/client/settings_report.h"
#include "tools/commands/commands.h"
#include "tools/commands/config_weakening.h"

namespace sluice::tools {
namespace {

std::string settings_help() {
  std::string text = "one of";
  for (const SettingRule& rule : kSettingRules) {
    if (!is_internal(rule.setting))
      text += fmt::format(" {} ({}),", rule.name, setting_range_text(rule.setting));
  }
  text.pop_back();
  return text;
}

class ConfigCommand : public Command {
 public:
  const char* name() const override { return "config"; }
  const char* summary() const override {
    return "Shows and changes settings, such as the fsync policy, without a restart. A setting of "
           "the cluster overrides a node's option, which overrides the default. Changes need the "
           "right 'admin' on all groups.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, "list, get, set or unset");
    options.require("ACTION");
    options.positional("SETTING", words_[0], settings_help());
    for (std::size_t i = 1; i < words_.size(); ++i)
      options.positional(fmt::format("SETTING{}", i + 1), words_[i], "set, unset: a further one");
    options.flag("json", json_, "print a JSON object with the values of each node");
  }

  int run(const OptionSet& options) override {
    cluster_.set_patience(options);
    if (action_ == "list") {
      if (!words_[1].empty()) throw UsageError("'list' shows all settings, and takes no names");
      options.refuse_unused({"SETTING"}, "with 'list': 'get' shows one setting");
      return show({});
    }
    if (action_ == "get") {
      if (words_[0].empty() || !words_[1].empty())
        throw UsageError("name one setting, for example: sluice config get fsync");
      return show(parse_setting_name(words_[0]));
    }
    if (action_ != "set" && action_ != "unset")
      throw UsageError(fmt::format("\"{}\" is no action: list, get, set or unset", action_));
    const SettingsChange change = asked_change();
    if (cluster_.cluster_id.empty())
      throw UsageError("--cluster-id is missing: a change names its cluster");
    return make(change);
  }

 private:
  [[nodiscard]] SettingsChange asked_change() const {
    SettingsChange change;
    for (const std::string& word : words_) {
      if (word.empty()) continue;
      if (action_ == "unset") {
        const ClusterSetting setting = parse_setting_name(word);
        if (std::ranges::count(change.unset, setting) == 0) change.unset.push_back(setting);
      } else if (const auto one = parse_setting(word); !change.settings.insert(one).second) {
        throw UsageError(fmt::format("{} is given twice", rule_of(one.first)->name));
      }
    }
    if (change.settings.empty() && change.unset.empty()) {
      throw UsageError(fmt::format("which settings? For example: sluice config {}",
                                   action_ == "set" ? "set commit-wait=2ms" : "unset commit-wait"));
    }
    return change;
  }

  static void print_notes(const SettingsReport& report) {
    for (const std::string& line : report.notes()) fmt::print(stderr, "{}\n", line);
  }

  [[nodiscard]] int show(std::optional<ClusterSetting> only) const {
    Link link(cluster_);
    const AllNodes all = reach_nodes(link);
    const SettingsReport report(ask_members(link), all, only);
    const std::string value = only ? report.common_value(*only) : "";
    fmt::print("{}", json_ ? report.json() : value.empty() ? report.table() : value + "\n");
    print_notes(report);
    return kExitOk;
  }

  [[nodiscard]] int make(const SettingsChange& change) const {
    Link link(cluster_);
    const AllNodes before = reach_nodes(link, client::GroupSelection::brief(kGroupsMax));
    const client::MembersOutcome known = ask_members(link);
    const std::string trial = SettingsReport(known, before).trial_text();
    if (link.stopped()) throw Failure("stopped; nothing has changed");
    const SettingsOutcome outcome =
        may_weaken(change) ? weaken(link, change, known, before) : change_settings(link, change);
    if (!trial.empty()) fmt::print(stderr, "this has ended a trial: {}\n", trial);
    const SettingsReport report(outcome.members, outcome.all);
    print_notes(report);
    const bool is_always = fsync_in(change.settings) == kFsyncAlways;
    if (is_always) wait_until_always(link, outcome.members);
    if (json_) {
      fmt::print("{}", report.json());
      return kExitOk;
    }
    if (!change.settings.empty())
      fmt::print("the cluster now has {}\n", settings_text(change.settings));
    if (is_always)
      fmt::print("each group has its acknowledged entries on the disks of a majority\n");
    for (const ClusterSetting setting : change.unset)
      fmt::print("{} is now {}\n", rule_of(setting)->name, report.uses_text(setting));
    return kExitOk;
  }

  ClusterOptions cluster_;
  std::string action_;
  /// One for each setting.
  std::array<std::string,
             std::ranges::count_if(
                 kSettingRules, [](const SettingRule& rule) { return !is_internal(rule.setting); })>
      words_;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_config_command() { return std::make_unique<ConfigCommand>(); }

}  // namespace sluice::tools
