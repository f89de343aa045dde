#include "tools/backup/single_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "wire/shell_word.h"

namespace sluice::tools::backup {
namespace {

/// The earliest one comes first.
std::vector<GroupId> holders_of(const Manifest& manifest, const std::string& log) {
  if (const auto number = parse_number(log)) {
    if (*number >= manifest.numbers) return {};
    return {GroupId(static_cast<std::uint32_t>(*number))};
  }
  std::vector<GroupId> holders;
  for (const FormerName& former : manifest.former_names) {
    if (former.name == log) holders.push_back(former.group);
  }
  if (const auto last = group_named(manifest.names, log)) holders.push_back(*last);
  return holders;
}

}  // namespace

std::string last_name_of(const Manifest& manifest, const std::string& log) {
  const std::vector<GroupId> holders = holders_of(manifest, log);
  if (holders.empty()) return {};
  if (const auto named = manifest.names.find(holders.back()); named != manifest.names.end())
    return named->second;
  const auto former = std::ranges::find(manifest.former_names, holders.back(), &FormerName::group);
  return former != manifest.former_names.end() ? former->name : "";
}

Goal goal_of_log(Store& store, const Manifest& manifest, const std::string& log, Goal goal) {
  const std::vector<GroupId> holders = holders_of(manifest, log);
  if (holders.empty())
    throw Failure(fmt::format("--log: the backup has no log {}", shell_word(log)));
  GroupId chosen = holders.back();
  goal.only = {holders.begin(), holders.end()};
  if (!goal.indexes.empty()) {
    chosen = goal.indexes.begin()->first;
    if (goal.indexes.size() > 1 || !goal.only.contains(chosen))
      throw UsageError("--to-index names another group than --log");
  } else if (goal.time_ns && holders.size() > 1) {
    chosen = group_named(plan_restore(store, manifest, goal).names, log).value_or(chosen);
  }
  goal.only = {chosen};
  goal.takes_deleted = !goal.time_ns;
  return goal;
}

void check_single_log(const std::string& name, const Goal& goal, Plan& plan) {
  const GroupId group = *goal.only.begin();
  const auto found = plan.logs.find(group);
  if (found == plan.logs.end())
    throw Failure(fmt::format(
        "--log: the backup does not have group {}{}", group.value(),
        goal.time_ns ? " at that time. If it was deleted earlier, leave --to-time out" : ""));
  const LogPlan& log = found->second;
  if (log.has_machine || log.is_compacted || log.is_of_service)
    throw Failure(fmt::format(
        "--log: group {} {}, so its entries alone are not its state. Restore a new cluster instead",
        group.value(),
        log.is_of_service ? "belongs to a listener, to consumers or to the cluster"
        : log.has_machine ? "has a state machine"
                          : "is compacted"));
  // The manifest knows only the last name of each log.
  if (const auto then = plan.names_then.find(group);
      goal.time_ns && !parse_number(name) && then != plan.names_then.end() && then->second != name)
    throw Failure(fmt::format(
        "--log: group {} got the name {} only after --to-time. Give the number of the log that you "
        "mean. 'sluice restore --check' lists them",
        group.value(), shell_word(name)));
  if (goal.time_ns && goal.indexes.empty() && log.time_ns == 0 && log.first == Index(1) &&
      plan.shortfalls.empty())
    plan.shortfalls.push_back(fmt::format("group {}: it had no entries then", group.value()));
}

}  // namespace sluice::tools::backup
