#include "tools/backup/age_limits.h"

#include <fmt/format.h>

#include <algorithm>

#include "engine/group/remembered.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/client/participation.h"
#include "wire/control.h"

namespace sluice::tools::backup {
namespace {

/// Groups whose entries expire later, and the earliest of their times.
struct LaterExpiry {
  std::vector<GroupId> groups;
  std::uint64_t time_ns = ~std::uint64_t{0};

  void add(GroupId group, std::uint64_t ns) {
    groups.push_back(group);
    time_ns = std::min(time_ns, ns);
  }
};

}  // namespace

void AgeLimits::take(std::uint64_t number, const Record& record) {
  if (record.kind != Record::Kind::kStart && record.kind != Record::Kind::kBatches) return;
  const auto found = plan_.logs.find(record.group);
  if (found == plan_.logs.end()) return;
  const LogPlan& plan = found->second;
  // As in LogRestorer, a log that follows damage keeps the last rule before it.
  const bool is_before = number < plan.start_record;
  if (is_before && !plan.follows_damage) return;
  Log& log = logs_[record.group];
  if (record.kind == Record::Kind::kStart) {
    if (number > plan.start_record) return;
    group::ProducerTable producers(1);
    if (const auto start = group::decode_remembered(record.bytes, producers))
      log.rule = start->members.config.retention;
    return;
  }
  for (const BatchView batch : batches_in(record.bytes)) {
    if (!is_before && batch.first_index() > plan.last) return;
    if (const auto change = config_change_of(batch))
      log.rule = change->retention.value_or(log.rule);
    if (is_before || batch.last_index() < plan.first) continue;
    const Index last = std::min(batch.last_index(), plan.last);
    log.times.append(last, time_of(batch));
    if (batch.kind() != BatchKind::kData) continue;
    log.last_data = last;
    if (log.first_data != Index{}) continue;
    log.first_data = batch.first_index();
    log.first_data_ns = time_of(batch);
  }
}

void AgeLimits::read(const std::string& directory, const Manifest& manifest) {
  read_records(
      directory, manifest, {0, manifest.whole_parts, plan_.wrong_parts},
      [this](std::uint64_t number, const Record& record) { take(number, record); },
      [](const std::string&) {});  // the plan has named the damage
}

std::optional<Retention> AgeLimits::suspension_of(GroupId group) const {
  const auto found = logs_.find(group);
  if (!suspends_ || found == logs_.end() || !found->second.can_expire()) return std::nullopt;
  return Retention{found->second.rule.bytes, Retention::kAll};
}

Index AgeLimits::last_expired(GroupId group, std::uint64_t now_ns) const {
  const Log& log = logs_.at(group);
  Index end = log.times.end_of_older(now_ns - std::min(now_ns, log.rule.age_ns), now_ns);
  // A state machine keeps the entries after its snapshot.
  if (const LogPlan& plan = plan_.logs.at(group); plan.snapshot_record != 0)
    end = std::min(end, plan.snapshot_index.next());
  return end > log.first_data ? std::min(end.prev(), log.last_data) : Index{};
}

std::vector<std::string> AgeLimits::report(std::uint64_t now_ns) const {
  if (suspends_) return report_suspended();
  std::vector<std::string> lines;
  LaterExpiry own, by_nodes;
  for (const auto& [group, log] : logs_) {
    if (!log.can_expire()) continue;
    if (log.rule.age_ns == Retention::kAsConfigured) {
      by_nodes.add(group, log.first_data_ns);
    } else if (const Index last = last_expired(group, now_ns); last != Index{}) {
      lines.push_back(fmt::format(
          "group {}: {} are older than its age limit of {}, and expire when the cluster starts",
          group.value(),
          last == log.last_data
              ? "all its entries"
              : fmt::format("entries {} to {}", log.first_data.value(), last.value()),
          age_text(log.rule.age_ns)));
    } else {
      own.add(group, std::max(now_ns, log.first_data_ns + log.rule.age_ns));
    }
  }
  if (!own.groups.empty())
    lines.push_back(fmt::format("{}: entries expire by an age limit, at the earliest at {}",
                                groups_text(own.groups), moment_text(own.time_ns)));
  if (!lines.empty())
    lines.emplace_back("to keep these entries, restore each node with --suspend-retention");
  if (!by_nodes.groups.empty())
    lines.push_back(fmt::format("{}: a --retain-age of the new nodes applies, to entries since {}",
                                groups_text(by_nodes.groups), moment_text(by_nodes.time_ns)));
  return lines;
}

/// It names each group, because the new cluster does not show the old limits.
std::vector<std::string> AgeLimits::report_suspended() const {
  std::map<std::uint64_t, std::string> groups_by_age;
  for (const auto& [group, log] : logs_) {
    if (log.can_expire()) groups_by_age[log.rule.age_ns] += fmt::format(" {}", group.value());
  }
  std::vector<std::string> lines;
  lines.reserve(groups_by_age.size());
  for (const auto& [age_ns, groups] : groups_by_age) {
    lines.push_back(fmt::format(
        "retention by age is suspended until 'sluice group set GROUP --retain-age {}', in "
        "groups:{}",
        age_ns == Retention::kAsConfigured ? "default" : age_text(age_ns), groups));
  }
  return lines;
}

}  // namespace sluice::tools::backup
