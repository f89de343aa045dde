#include "engine/catalogue/configure.h"

#include <utility>

namespace sluice::catalogue {
namespace {

std::string problem_with(const ClusterSettings& settings) {
  for (const auto& [setting, value] : settings) {
    const SettingRule* const rule = rule_of(setting);
    if (rule == nullptr)
      return "the nodes have no setting " + std::to_string(std::to_underlying(setting));
    if (!rule->allows(value))
      return std::string(rule->name) + " cannot be " + std::to_string(value);
  }
  return {};
}

}  // namespace

std::expected<Changed, std::string> configure(const Catalogue& now, const Change& change) {
  if (auto why = problem_with(change.settings); !why.empty()) return std::unexpected(why);
  Changed changed{now, kNoNode};
  Catalogue& next = changed.catalogue;
  next.trial.clear();
  next.trial_end_ns = 0;
  if (change.trial_ms == 0) {
    if (change.settings.contains(ClusterSetting::kNextFsync))
      return std::unexpected("only a trial can announce a policy");
    for (const ClusterSetting setting : change.unset) next.settings.erase(setting);
    for (const auto& [setting, value] : change.settings) next.settings[setting] = value;
  } else if (change.trial_ms > kTrialMsMax || !change.unset.empty()) {
    return std::unexpected("a trial takes at most 10 minutes, and cannot remove a setting");
  } else if (!change.settings.empty()) {
    next.trial = change.settings;
    next.trial_end_ns = change.now_ns + std::uint64_t{change.trial_ms} * 1'000'000;
  }
  if (fsync_in(next.settings) != fsync_in(now.settings) ||
      fsync_in(next.trial) != fsync_in(now.trial))
    next.fsync_revision = now.revision + 1;
  return changed;
}

}  // namespace sluice::catalogue
