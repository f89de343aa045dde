#include "tools/backup/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "engine/group/owner.h"
#include "engine/group/remembered.h"
#include "engine/group/state_rules.h"
#include "tools/backup/exact_moment.h"
#include "tools/backup/log_planner.h"
#include "tools/cli/errors.h"
#include "tools/cli/moment.h"
#include "wire/control.h"

namespace sluice::tools::backup {
namespace {

constexpr std::uint64_t kNoTime = ~std::uint64_t{0};
constexpr std::uint32_t kFencesMax = 16;  // of those that tell an owner

/// A record with batches.
struct Extent {
  Index last;
  std::uint64_t size_bytes = 0;
};

/// Hands each record to the planner of its group.
class Planner {
 public:
  Planner(Store& store, const Manifest& manifest, const Goal& goal)
      : store_(store), manifest_(manifest), goal_(goal), unseen_(goal.time_ns) {}

  /// Throws WrongPart for a part that is not in `wrong_parts`.
  [[nodiscard]] Plan run(const std::set<std::size_t>& wrong_parts) {
    plan_.numbers = manifest_.numbers;
    plan_.offsets_group = manifest_.offsets_group;
    plan_.wrong_parts = wrong_parts;
    // It reads beyond the goal: later runs can have earlier entries, of a copy or a wrong clock.
    read_records(
        store_, manifest_, {0, manifest_.whole_parts, wrong_parts, goal_.only, goal_.parts},
        [this](std::uint64_t number, const Record& record) { take(number, record); },
        [this](const std::string& damage) { take_damage(damage); });
    if (!plan_.damage.empty()) look_for_victims(wrong_parts);
    for (const GroupId group : manifest_.missed) (void)planner_of(group);
    for (const auto& [group, index] : goal_.indexes) {
      if (!planners_.contains(group))
        throw Failure(fmt::format("--to-index: the backup has no group {}", group.value()));
    }
    for (auto& [group, planner] : planners_) planner.finish(manifest_, plan_);
    check_beginning();
    add_tears();
    round_firsts();
    plan_.moment_ns = std::max<std::uint64_t>(goal_.time_ns.value_or(manifest_.time_ns), 1);
    for (auto& [group, log] : plan_.logs) {
      if (goal_.indexes.contains(group) && log.time_ns != 0)
        plan_.moment_ns = std::min(plan_.moment_ns, log.time_ns);
      if (std::ranges::binary_search(manifest_.always, group)) plan_.always.push_back(group);
      log.has_machine =
          with_machine_.contains(group) || (log.snapshot_record != 0 && !log.is_compacted);
      log.is_of_service =
          of_services_.contains(group) || (group != GroupId(0) && group == manifest_.offsets_group);
      log.size_bytes = size_of(group, log);
      if (local_limits_.contains(group)) log.local = local_limits_.at(group);
      if (manifest_.names.contains(group)) plan_.names[group] = manifest_.names.at(group);
    }
    for (const auto& [place, name] : namings_) {
      const auto log = plan_.logs.find(place.first);
      if (log != plan_.logs.end() && place.second <= log->second.last)
        plan_.names_then[place.first] = name;
    }
    give_former_names();
    keep_missing_names();
    return std::move(plan_);
  }

 private:
  /// A deleted group that comes back gets its name back. No record has the time at which the name
  /// moved. So the next holder keeps it if its restored log has an entry from after the last sign
  /// of the earlier holder.
  void give_former_names() {
    std::map<std::string, std::vector<FormerName>> holders;  // the earliest first
    for (const FormerName& former : manifest_.former_names) {
      if (plan_.logs.contains(former.group)) holders[former.name].push_back(former);
    }
    for (auto& [name, all] : holders) {
      const std::optional<GroupId> last = group_named(plan_.names, name);
      if (last) all.push_back({*last, name});
      const FormerName* chosen = &all.front();
      for (const FormerName& next : all) {
        const std::uint64_t sign_ns =
            std::max(chosen->time_ns, plan_.logs.at(chosen->group).time_ns);
        if (!goal_.time_ns || plan_.logs.at(next.group).time_ns > sign_ns) chosen = &next;
      }
      if (last) plan_.names.erase(*last);
      plan_.names[chosen->group] = name;
      for (const FormerName& other : all) {
        if (other.group == chosen->group) continue;
        plan_.notes.push_back(fmt::format(
            "group {0} gets the name {1}, which group {2} had at another time. To move it: 'sluice "
            "group set {0} --no-name', then 'sluice group set {2} --name {1}'",
            chosen->group.value(), name, other.group.value()));
      }
    }
  }

  /// Otherwise a program would get an empty log in place of the one that was left out.
  void keep_missing_names() {
    std::set<std::string_view> taken;
    for (const auto& [group, name] : plan_.names) taken.insert(name);
    std::size_t size_bytes = 0;
    for (const GroupId group : goal_.except) {
      const auto named = manifest_.names.find(group);
      if (named == manifest_.names.end() || taken.contains(named->second)) continue;
      if (!manifest_.logs.contains(group) && std::ranges::count(manifest_.missed, group) == 0)
        continue;
      size_bytes += encode_names({*named}).size();
      if (size_bytes > kGroupNamesBytesMax) {
        plan_.notes.push_back(fmt::format(
            "the names of the groups from {} on that are left out become free", group.value()));
        return;
      }
      plan_.missing_names.insert(*named);
    }
  }

  /// Returns nullptr for a group that is left out.
  LogPlanner* planner_of(GroupId group) {
    if (goal_.except.contains(group) || (!goal_.only.empty() && !goal_.only.contains(group)))
      return nullptr;
    auto found = planners_.find(group);
    if (found == planners_.end())
      found = planners_.emplace(group, unseen_.for_group(group, goal_)).first;
    return &found->second;
  }

  void take(std::uint64_t number, const Record& record) {
    if (record.kind == Record::Kind::kEnd) return end_run(record);
    tear_finder_.take(record);
    LogPlanner* const planner = planner_of(record.group);
    if (planner == nullptr) return;
    planner->take(number, record);
    if (record.kind == Record::Kind::kStart) {
      group::ProducerTable producers(kFencesMax);
      const auto start = group::decode_remembered(record.bytes, producers);
      if (start && start->members.has_state) with_machine_.insert(record.group);
      if (start) note_config(record.group, record.point.prev_index, start->members.config.record());
      note_owner(record.group, group::derived_owner(record.group, producers, false, false));
    }
    if (record.kind == Record::Kind::kPiece && record.number == 0)
      snapshot_bytes_[number] = record.size_bytes;
    if (record.kind != Record::Kind::kBatches) return;
    Extent& extent = extents_[record.group].emplace_back();
    extent.size_bytes = record.bytes.size();
    for (const BatchView batch : batches_in(record.bytes)) {
      extent.last = batch.last_index();
      if (control_as<SnapshotMark>(batch).has_value()) with_machine_.insert(record.group);
      if (const auto change = config_change_of(batch))
        note_config(record.group, batch.last_index(), *change);
      if (batch.kind() == BatchKind::kEpoch)
        note_owner(record.group, owner_by_fence(record.group, batch.producer(),
                                                batch.producer_epoch(), batch.first_sequence()));
      plan_.batch_bytes_max = std::max({plan_.batch_bytes_max, batch.size_bytes(),
                                        static_cast<std::uint32_t>(plain_size_bytes(batch))});
      std::uint64_t& earliest_ns = is_of_clients(batch) ? earliest_entry_ns_ : earliest_own_ns_;
      earliest_ns = std::min(earliest_ns, time_of(batch));
    }
  }

  std::uint64_t size_of(GroupId group, const LogPlan& log) {
    std::uint64_t size_bytes = snapshot_bytes_[log.snapshot_record];
    for (const Extent& extent : extents_[group]) {
      if (extent.last >= log.first) size_bytes += extent.size_bytes;
      if (extent.last >= log.last) break;
    }
    return size_bytes;
  }

  void end_run(const Record& end) {
    const std::vector<GroupId> missed = missed_groups(end);
    for (const GroupId group : missed) (void)planner_of(group);
    for (auto& [group, planner] : planners_)
      planner.end_run(end.number, !std::ranges::binary_search(missed, group));
    unseen_.end_run(end.number, true);
    last_tears_ = tear_finder_.end_run(end);
    if (last_tears_.empty() && missed.empty()) plan_.whole_run_ns = end.number;
    for (const Tear& tear : last_tears_) {
      if (LogPlanner* const planner = planner_of(tear.group)) planner->take_tear();
    }
  }

  /// With a time, the planners cut the logs themselves, and have added the tears.
  void add_tears() {
    if (goal_.time_ns || !goal_.only.empty()) return;
    for (const Tear& tear : last_tears_) {
      if (plan_.logs.contains(tear.group) && !goal_.indexes.contains(tear.group))
        plan_.tears.push_back(tear);
    }
  }

  /// A damaged record cannot be trusted to name its group. The checksums of the logs tell later.
  void take_damage(const std::string& damage) {
    plan_.damage.push_back(damage);
    for (auto& [group, planner] : planners_) planner.take_damage();
    unseen_.take_damage();
  }

  /// The manifest has the end of each log, but it includes a run that has not ended.
  void look_for_victims(const std::set<std::size_t>& wrong_parts) {
    for (const auto& [group, log] : manifest_.logs) {
      if (group.value() < manifest_.numbers) (void)planner_of(group);
    }
    read_records(
        store_, manifest_, {manifest_.whole_parts, manifest_.parts.size(), wrong_parts, goal_.only},
        [this](std::uint64_t, const Record& record) {
          if (const auto found = planners_.find(record.group); found != planners_.end())
            found->second.take_witness(record);
        },
        [](const std::string&) {});
  }

  void check_beginning() {
    if (manifest_.oldest_ns != 0) return;  // earlier entries have expired, and so have their times
    for (const auto& [group, log] : plan_.logs) {
      if (log.snapshot_record != 0) return;  // it has a state, even without entries
    }
    const std::uint64_t earliest_ns =
        earliest_entry_ns_ != kNoTime ? earliest_entry_ns_ : earliest_own_ns_;
    if (goal_.time_ns && goal_.indexes.empty() && earliest_ns != kNoTime &&
        *goal_.time_ns < earliest_ns)
      plan_.shortfalls.push_back(
          fmt::format("--to-time: the logs would be empty, because the earliest entry is of {}",
                      moment_text(earliest_ns)));
  }

  /// A trim can end within a batch, but a restored log begins with a whole one.
  void round_firsts() {
    std::vector<std::uint64_t> numbers;
    for (const auto& [group, log] : plan_.logs) {
      const std::uint64_t number = planners_.at(group).record_of_first(log);
      if (number != 0 && log.first != Index(1)) numbers.push_back(number);
    }
    std::ranges::sort(numbers);
    read_again(store_, manifest_, numbers, [this](std::uint64_t, const Record& record) {
      LogPlan& log = plan_.logs.at(record.group);
      for (const BatchView batch : batches_in(record.bytes)) {
        if (batch.last_index() < log.first) continue;
        log.first = std::min(log.first, batch.first_index());
        return;
      }
    });
  }

  void note_config(GroupId group, Index index, const ConfigRecord& config) {
    if (config.local) local_limits_[group] = *config.local;
    if (config.owner) note_owner(group, *config.owner);
    if (config.naming && !goal_.only.empty()) namings_[{group, index}] = config.naming->name;
  }

  void note_owner(GroupId group, const GroupOwner& owner) {
    using enum GroupOwner::Kind;
    if (owner.kind == kListener || owner.kind == kOffsets || owner.kind == kDirectory)
      of_services_.insert(group);
  }

  Store& store_;
  const Manifest& manifest_;
  const Goal& goal_;
  Plan plan_;
  std::map<GroupId, LogPlanner> planners_;
  LogPlanner unseen_;
  TearFinder tear_finder_;
  std::vector<Tear> last_tears_;  // of the last run
  std::set<GroupId> with_machine_, of_services_;
  std::map<std::pair<GroupId, Index>, std::string> namings_;
  std::map<GroupId, std::vector<Extent>> extents_;
  std::map<GroupId, Retention> local_limits_;
  std::map<std::uint64_t, std::uint64_t> snapshot_bytes_;  // by the record of the first piece
  std::uint64_t earliest_entry_ns_ = kNoTime, earliest_own_ns_ = kNoTime;
};

}  // namespace

Plan plan_restore(Store& store, const Manifest& manifest, const Goal& goal) {
  if (manifest.whole_parts == 0)
    throw Failure(
        fmt::format("no backup into {} has ended: run 'sluice backup' again", store.location()));
  if (goal.time_ns > manifest.time_ns)
    throw Failure(fmt::format("--to-time: the backup ends at {}", moment_text(manifest.time_ns)));
  if (goal.time_ns && *goal.time_ns < manifest.oldest_ns)
    throw Failure(fmt::format("--to-time: the runs before {} have expired",
                              exact_moment_text(manifest.oldest_ns)));
  for (const GroupId group : goal.except) {
    if (group.value() >= manifest.numbers)
      throw Failure(fmt::format("--except: the backup has no group {}", group.value()));
  }
  for (std::set<std::size_t> wrong_parts;;) {
    try {
      return Planner(store, manifest, goal).run(wrong_parts);
    } catch (const WrongPart& wrong) {
      wrong_parts.insert(wrong.position);  // the planners have taken its records: begin again
    }
  }
}

}  // namespace sluice::tools::backup
