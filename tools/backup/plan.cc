#include "tools/backup/plan.h"

#include <fmt/format.h>

#include <algorithm>

#include "engine/group/groups.h"
#include "engine/group/state_rules.h"
#include "tools/backup/store.h"
#include "tools/cli/errors.h"
#include "tools/cli/moment.h"

namespace sluice::tools::backup {
namespace {

/// Follows the records of one group up to its goal.
class LogPlanner {
 public:
  LogPlanner(GroupId group, const Goal& goal) : group_(group), goal_ns_(goal.time_ns) {
    if (!goal.indexes.contains(group)) return;
    goal_index_ = goal.indexes.at(group);
    goal_ns_.reset();
  }

  void take(std::uint64_t number, const Record& record, bool time_is_over) {
    time_is_over_ |= time_is_over;
    if (record.kind == Record::Kind::kPiece) return take_piece(number, record);
    if (reached_) return;
    if (record.kind == Record::Kind::kStart) return take_start(number, record);
    if (record.kind == Record::Kind::kDeleted) {
      deleted_ = !goal_index_ && (!goal_ns_ || record.number <= *goal_ns_);
      return;
    }
    for (const BatchView batch : batches_in(record.bytes)) {
      if (!reached_) take_batch(batch);
    }
  }

  [[nodiscard]] bool deleted() const { return deleted_; }

  [[nodiscard]] LogPlan finish() {
    if (goal_index_ && plan_.last != *goal_index_)
      refuse(fmt::format("it ends at index {}", plan_.last.value()));
    if (goal_ns_ && start_ != Index{} && !has_time_) end_before_gap();
    if (snapshots_.empty() && !has_state_) return plan_;
    // A state needs a snapshot and all entries behind it, or else the whole log.
    for (const auto& [index, record] : snapshots_) {
      if (index < start_ || index > plan_.last) continue;
      plan_.snapshot_index = index;
      plan_.snapshot_record = record;
    }
    if (plan_.snapshot_index < start_)
      refuse("it has no snapshot of its state for that point. Choose a later one");
    plan_.first = std::min(plan_.first, plan_.snapshot_index.next());
    return plan_;
  }

 private:
  /// No entry behind the last gap is early enough.
  void end_before_gap() {
    if (!before_gap_.has_goal)
      refuse(
          fmt::format("the entries of that time were trimmed before a backup had them. Choose "
                      "another time, or --to-index {}={} for the entries before them",
                      group_.value(), before_gap_.plan.last.value()));
    plan_ = before_gap_.plan;
    start_ = before_gap_.start;
  }

  void take_start(std::uint64_t number, const Record& record) {
    group::ProducerTable producers(1);
    const auto remembered = group::decode_remembered(record.bytes, producers);
    if (!remembered) refuse("its start needs a newer version of Sluice");
    if (start_ == Index{} || has_time_) before_gap_ = {plan_, start_, time_is_over_};
    has_state_ = remembered->members.has_state;
    end_ = record.point;
    start_ = end_.prev_index;
    if (goal_index_ && *goal_index_ < start_)
      refuse(fmt::format("entries {} to {} were trimmed before a backup had them",
                         plan_.last.value() + 1, start_.value()));
    plan_ = {};
    plan_.start_record = number;
    plan_.first = start_.next();
    plan_.last = start_;
    deleted_ = has_time_ = false;
    reached_ = goal_index_ == start_;
  }

  void take_batch(BatchView batch) {
    if (plan_.start_record == 0 || !follows(batch, end_))
      refuse(fmt::format("its log is broken at index {}", batch.first_index().value()));
    const bool late = goal_ns_ && time_of(batch) > *goal_ns_;
    // In a copied log, a no-op or a trim can be newer than the entries behind it.
    reached_ = late && is_of_clients(batch);
    time_is_over_ |= late;
    if (reached_) return;
    end_ = end_of(batch);
    if (late) return;
    has_time_ = true;
    has_state_ |= batch.kind() == BatchKind::kTrim && group::is_mark(batch);
    plan_.last = std::min(batch.last_index(), goal_index_.value_or(batch.last_index()));
    reached_ = goal_index_ == plan_.last;
    if (batch.is_atomic() && plan_.last < batch.last_index())
      refuse(fmt::format("indexes {} to {} are one atomic batch", batch.first_index().value(),
                         batch.last_index().value()));
    if (is_of_clients(batch)) plan_.time_ns = time_of(batch);
    if (batch.kind() == BatchKind::kTrim && group::trim_target(batch) <= batch.first_index())
      plan_.first = std::max(plan_.first, group::trim_target(batch));
  }

  /// A run may have given up a snapshot before its last piece.
  void take_piece(std::uint64_t number, const Record& record) {
    if (record.number == 0) first_piece_ = number;
    if (record.number + record.bytes.size() == record.size_bytes)
      snapshots_[record.point.prev_index] = first_piece_;
  }

  [[noreturn]] void refuse(const std::string& why) const {
    throw Failure(fmt::format("cannot restore group {}: {}", group_.value(), why));
  }

  GroupId group_;
  std::optional<std::uint64_t> goal_ns_;
  std::optional<Index> goal_index_;
  LogPlan plan_;
  Index start_;  // the backup has the entries behind it
  Point end_;
  bool has_time_ = false;  // one of them is not later than the goal
  bool reached_ = false, has_state_ = false, deleted_ = false;
  bool time_is_over_ = false;  // a run or a batch was later than the goal
  struct {
    LogPlan plan;
    Index start;
    bool has_goal = false;
  } before_gap_;
  std::uint64_t first_piece_ = 0;
  std::map<Index, std::uint64_t> snapshots_;  // the record of the first piece of each
};

}  // namespace

Plan plan_restore(const std::string& directory, const Manifest& manifest, const Goal& goal) {
  if (manifest.whole_parts == 0)
    throw Failure(fmt::format("no backup into {} has ended: run 'sluice backup' again", directory));
  if (goal.time_ns > manifest.time_ns)
    throw Failure(fmt::format("--to-time: the backup ends at {}", moment_text(manifest.time_ns)));
  Plan plan;
  plan.numbers = manifest.numbers;
  std::map<GroupId, LogPlanner> planners;
  bool time_is_over = false;
  read_records(directory, manifest, [&](std::uint64_t number, const Record& record) {
    plan.records = number;
    if (record.kind == Record::Kind::kEnd) {
      time_is_over |= goal.time_ns && record.number >= *goal.time_ns;
      return true;  // later runs can have earlier entries: of a copy, or after a wrong clock
    }
    planners.try_emplace(record.group, record.group, goal)
        .first->second.take(number, record, time_is_over);
    if (record.kind != Record::Kind::kBatches) return true;
    for (const BatchView batch : batches_in(record.bytes)) {
      plan.batch_bytes_max = std::max({plan.batch_bytes_max, batch.size_bytes(),
                                       static_cast<std::uint32_t>(plain_size_bytes(batch))});
      plan.has_compressed |= batch.is_compressed();
    }
    return true;
  });
  for (const auto& [group, index] : goal.indexes) {
    if (!planners.contains(group))
      throw Failure(fmt::format("--to-index: the backup has no group {}", group.value()));
  }
  for (auto& [group, planner] : planners) {
    if (!planner.deleted()) plan.logs[group] = planner.finish();
  }
  return plan;
}

}  // namespace sluice::tools::backup
