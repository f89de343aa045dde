#include "tools/backup/log_planner.h"

#include <fmt/format.h>

#include <algorithm>

#include "engine/group/groups.h"
#include "engine/group/state_rules.h"
#include "tools/backup/offsets_batch.h"
#include "tools/cli/errors.h"
#include "tools/cli/moment.h"
#include "wire/control.h"

namespace sluice::tools::backup {

LogPlanner LogPlanner::for_group(GroupId group, const Goal& goal) const {
  LogPlanner planner = *this;
  planner.group_ = group;
  planner.takes_deleted_ = goal.takes_deleted;
  if (goal.indexes.contains(group)) {
    planner.goal_index_ = goal.indexes.at(group);
    planner.goal_ns_.reset();
    planner.run_is_late_ = false;
    planner.reached_ = planner.damage_is_late_ = planner.goal_index_ == Index{};
  }
  return planner;
}

// --- reading -------------------------------------------------------------------------------------

void LogPlanner::take(std::uint64_t number, const Record& record) {
  // An archive takes a log anew if the cluster has lost its end. Earlier times keep those entries.
  const bool goes_back = record.kind == Record::Kind::kStart && !deleted_ns_ &&
                         record.point.prev_index < stretches_.back().end.prev_index;
  if (goes_back && run_is_late_) end_record_ = std::min(end_record_, number);
  if (number >= end_record_) return;
  if (goes_back) {
    records_.clear();
    reached_ = reached_ && goal_index_ == Index{};
    is_late_ = may_end_late_ = false;
    latest_ns_ = 0;
  }
  if (record.kind == Record::Kind::kStart) take_start(number, record);
  if (record.kind == Record::Kind::kBatches && !record.bytes.empty()) take_batches(number, record);
  if (record.kind == Record::Kind::kPiece) take_piece(number, record);
  if (record.kind == Record::Kind::kDeleted) take_deletion(record);
}

void LogPlanner::end_run(std::uint64_t time_ns, bool has_group) {
  has_run_ = true;
  // The entries of a run that ended before the goal are earlier than it, whatever their times say.
  if (goal_ns_ && time_ns < *goal_ns_) {
    last_early_ = last_cut_off_;
    is_late_ = may_end_late_ = false;
  }
  end_is_in_doubt_ |= std::exchange(first_late_ns_, 0) > time_ns + kClockSkewNsMax;
  if (has_group && !deleted_ns_) run_is_late_ = goal_ns_ && time_ns >= *goal_ns_;
}

void LogPlanner::take_damage() {
  if (lost_end_) return;  // the log gets no more records
  if (!is_suspect_) damage_is_late_ = goal_is_passed();
  is_suspect_ = true;
  open_snapshot_ = {};
}

void LogPlanner::take_witness(const Record& record) {
  if (record.kind == Record::Kind::kBatches && !record.bytes.empty() &&
      follows(BatchView::trusted(record.bytes), stretches_.back().end))
    is_suspect_ = false;
}

void LogPlanner::take_start(std::uint64_t number, const Record& record) {
  group::ProducerTable producers(1);
  const auto remembered = group::decode_remembered(record.bytes, producers);
  if (!remembered) refuse("its start needs a newer version of Sluice");
  const Index data_end =
      remembered->data_end ? remembered->data_end->last_index : record.point.prev_index;
  const Gap gap = is_suspect_ ? Gap::kDamaged : Gap::kTrimmed;
  const Index last = stretches_.back().end.prev_index;
  begin_stretch(number, record.point, data_end > last ? gap : Gap::kNone);
  stretches_.back().gap_is_compacted = is_compacted_after(remembered->members.compacted_from, last);
  stretches_.back().has_state = stretches_.back().gap_has_state = remembered->members.has_state;
  stretches_.back().compacted_from = remembered->members.compacted_from;
  deleted_ns_.reset();
  lost_end_.reset();
}

/// A run after an interrupted one can repeat the record.
void LogPlanner::take_deletion(const Record& record) {
  if (deleted_ns_) return;
  deleted_ns_ = record.number;
  is_deleted_in_oldest_run_ = !has_run_;
  lost_end_ = gap_of(record, stretches_.back().end.prev_index);
}

void LogPlanner::take_batches(std::uint64_t number, const Record& record) {
  const BatchView first = BatchView::trusted(record.bytes);
  if (is_suspect_ && first.first_index() > stretches_.back().end.prev_index.next()) {
    const bool has_state = stretches_.back().has_state;
    const Index compacted_from = stretches_.back().compacted_from;
    begin_stretch(number, assumed_start(first), Gap::kDamaged);
    stretches_.back().plan.follows_damage = true;
    stretches_.back().has_state = has_state;
    stretches_.back().compacted_from = compacted_from;
  }
  is_suspect_ = false;
  const bool is_needed = !reached_;
  for (const BatchView batch : batches_in(record.bytes)) {
    if (!follows(batch, stretches_.back().end))
      refuse(fmt::format("its log is broken at index {}", batch.first_index().value()));
    stretches_.back().end = end_of(batch);
    take_batch(batch);
  }
  const Index last = stretches_.back().end.prev_index;
  if (is_needed && (records_.empty() || records_.back().first < last))
    records_.emplace_back(last, number);
}

void LogPlanner::begin_stretch(std::uint64_t number, const Point& start, Gap gap) {
  Stretch next{
      .start = start.prev_index,
      .end = start,
      .gap = gap,
      .gap_is_late = is_suspect_ ? damage_is_late_ : goal_is_passed(),
      .follows_end = reached_,
      .gap_is_new = has_run_ || stretches_.back().end != Point{},
      .is_in_time = !reached_ && !goal_ns_ && (!goal_index_ || *goal_index_ >= start.prev_index)};
  next.plan.start_record = number;
  next.plan.first = next.start.next();
  next.plan.last = next.start;
  stretches_.push_back(next);
  reached_ |= goal_index_ && *goal_index_ <= next.start;
  is_suspect_ = false;
  checkpoints_ = {};
}

void LogPlanner::take_batch(BatchView batch) {
  if (!has_offsets_ && batch.kind() == BatchKind::kData) has_offsets_ = has_offsets(batch);
  // An own entry of the cluster that follows a late entry is late too, whatever its time says.
  is_late_ = goal_ns_ && (time_of(batch) > *goal_ns_ || (is_late_ && !is_of_clients(batch)));
  if (is_late_ && is_of_clients(batch) && !reached_ && !run_is_late_)
    first_late_ns_ = time_of(batch);
  // In a copied log, a no-op or a trim can be newer than the entries behind it.
  reached_ |= is_late_ && is_of_clients(batch);
  if (reached_ && goal_ns_ && is_of_clients(batch)) {
    last_cut_off_ = batch.last_index();
    if (!is_late_) last_early_ = last_cut_off_;
  }
  Stretch& stretch = stretches_.back();
  if (stretch.first_batch_end == Index{}) stretch.first_batch_end = batch.last_index();
  if (reached_ || is_late_) {
    const Index target = batch.kind() == BatchKind::kTrim ? trim_target(batch) : Index{};
    stretch.start_is_late |= target > stretch.start && target <= stretch.first_batch_end;
    return;
  }

  LogPlan& plan = stretch.plan;
  const bool steps_back = goal_ns_ && time_of(batch) + kClockSkewNsMax < latest_ns_;
  may_end_late_ = steps_back && (may_end_late_ || is_of_clients(batch) || !stretch.is_in_time);
  if (is_of_clients(batch)) latest_ns_ = std::max(latest_ns_, time_of(batch));
  stretch.is_in_time = true;
  plan.last = std::min(batch.last_index(), goal_index_.value_or(batch.last_index()));
  reached_ = goal_index_ == plan.last;
  if (batch.is_atomic() && plan.last < batch.last_index())
    refuse(fmt::format("indexes {} to {} are one atomic batch", batch.first_index().value(),
                       batch.last_index().value()));
  if (is_of_clients(batch)) plan.time_ns = time_of(batch);
  if (batch.kind() == BatchKind::kData && has_offsets_ == true) take_offsets(batch);
  if (batch.kind() != BatchKind::kTrim) return;
  take_mark(stretch, batch);
  // A trim whose time steps back may be later than the goal.
  if (steps_back || trim_target(batch) > batch.first_index()) return;
  plan.first = std::max(plan.first, trim_target(batch));
  stretch.start_is_trimmed |= trim_target(batch) > stretch.start;
}

void LogPlanner::take_mark(Stretch& stretch, BatchView batch) {
  stretch.has_state |= control_as<SnapshotMark>(batch).has_value();
  const auto mark = control_as<CompactionMark>(batch);
  if (mark && std::exchange(stretch.compacted_from, mark->from) != mark->from)
    stretch.switched_at = batch.first_index();
}

/// A session opens a trimmed offsets group only if it finds a checkpoint, and all records after it.
void LogPlanner::take_offsets(BatchView batch) {
  Stretch& stretch = stretches_.back();
  if (stretch.has_checkpoint || batch.is_compressed() || batch.is_atomic()) return;
  for (const auto entry : batch) {
    const auto record = session::Record::decode(entry);
    if (!record || record->kind != session::Record::Kind::kPart) continue;
    const auto checkpoint = checkpoints_.take(*record);
    stretch.has_checkpoint |= checkpoint && checkpoint->index >= stretch.start;
  }
}

/// A run may have given up a snapshot before its last piece.
void LogPlanner::take_piece(std::uint64_t number, const Record& record) {
  has_bases_ |= ends_base(record);
  needed_.take(record);
  open_snapshot_ = {record.number == 0 ? number : open_snapshot_.record, needed_.index()};
  if (open_snapshot_.record != 0 && record.number + record.bytes.size() == record.size_bytes)
    snapshots_[record.point.prev_index] = open_snapshot_;
}

// --- deciding ------------------------------------------------------------------------------------

void LogPlanner::finish(const Manifest& manifest, Plan& plan) {
  const auto known = manifest.logs.find(group_);
  if (known != manifest.logs.end() && known->second.end == stretches_.back().end)
    is_suspect_ = false;
  if (lost_end_) plan.gaps.push_back(named(lost_end_->text()));
  if (is_deleted(manifest)) return;
  runs_have_expired_ = manifest.oldest_ns != 0;
  if (goal_index_ && !reached_ && !is_suspect_)
    refuse(fmt::format("it ends at index {}", stretches_.back().end.prev_index.value()));
  const std::size_t chosen = choose(plan);
  report_end(chosen, manifest, plan);
  report_gaps(chosen, plan);
  plan.logs[group_] = stretches_[chosen].plan;
  plan.logs[group_].end_record = end_record_;
}

bool LogPlanner::is_deleted(const Manifest& manifest) const {
  // An expiry can leave the last records of such a log for later.
  if (deleted_ns_ && is_deleted_in_oldest_run_ && manifest.oldest_ns != 0) return true;
  if (goal_index_ || takes_deleted_) return false;
  if (deleted_ns_) return !goal_ns_ || (!reached_ && *deleted_ns_ <= *goal_ns_);
  // The record of its deletion was lost.
  return is_suspect_ && !goal_ns_ && manifest.whole_parts == manifest.parts.size() &&
         !manifest.logs.contains(group_) && !std::ranges::binary_search(manifest.missed, group_);
}

std::size_t LogPlanner::choose(Plan& plan) {
  for (std::size_t position = stretches_.size() - 1; position > 0; --position) {
    Stretch& stretch = stretches_[position];
    if (!stretch.is_in_time) continue;
    if (!find_snapshot(stretch)) {
      plan.shortfalls.push_back(
          named(fmt::format("it has no snapshot of its state for index {}. Choose a later point",
                            stretch.plan.last.value())));
      continue;
    }
    const bool lacks_checkpoint =
        has_offsets_ == true && stretch.start != Index{} && !stretch.has_checkpoint;
    if (goal_ns_ && lacks_checkpoint) continue;
    if (!stretch.plan.follows_damage) return position;
    // The entries after the damage are the better choice if nobody needs those before it.
    if (stretch.plan.last == stretch.start) continue;
    if (!stretch.start_is_trimmed && !goal_index_ && stretch.plan.snapshot_record == 0) continue;
    plan.shortfalls.push_back(named(gap_text(position) +
                                    ". The log begins after them. It may have forgotten producers, "
                                    "fences and a change of its retention"));
    return position;
  }
  (void)find_snapshot(stretches_.front());  // it has the whole log
  return 0;
}

/// A state needs a snapshot and all entries behind it, or else the whole log.
bool LogPlanner::find_snapshot(Stretch& stretch) const {
  LogPlan& plan = stretch.plan;
  plan.is_compacted = stretch.compacted_from != Index{};
  if ((snapshots_.empty() || has_bases_) && !stretch.has_state && !plan.is_compacted) return true;
  for (const auto& [index, snapshot] : snapshots_) {
    if (index < std::max(stretch.start, stretch.switched_at) || snapshot.needed_index > plan.last)
      continue;
    if (index == stretch.start && plan.follows_damage) continue;  // its term is not known
    plan.snapshot_index = index;
    plan.snapshot_record = snapshot.record;
  }
  const Index needed = std::max(plan.snapshot_index.next(), stretch.compacted_from);
  plan.first = std::min(plan.first, needed);
  return needed > stretch.start;
}

/// Says why the log ends before its goal, if it does.
void LogPlanner::report_end(std::size_t chosen, const Manifest& manifest, Plan& plan) const {
  const std::uint64_t last = stretches_[chosen].plan.last.value();
  const auto falls_short = [&](const std::string& why) {
    plan.shortfalls.push_back(named(fmt::format("{}. The log ends at index {}", why, last)));
  };
  if (may_end_late_)
    plan.notes.push_back(named(fmt::format(
        "its times are wrong: they step back up to index {}, so its last entries may be later "
        "than --to-time",
        last)));
  // Sessions trim their offsets group. With older offsets, consumers only get entries again.
  const bool tolerates_trims = goal_ns_ && has_offsets_ == true;
  bool has_old_offsets = false;
  bool damage_follows = is_suspect_ && !reached_;
  for (std::size_t position = chosen + 1; position < stretches_.size(); ++position) {
    const Stretch& next = stretches_[position];
    damage_follows |= next.gap == Gap::kDamaged && !next.follows_end;
    if (!next.is_in_time && (next.gap == Gap::kNone || next.gap_is_late)) continue;
    if (tolerates_trims && !next.plan.follows_damage) {
      has_old_offsets = true;
    } else if (next.gap != Gap::kNone) {
      std::string advice =
          fmt::format("--to-index {}={} takes the entries before them", group_.value(), last);
      if (next.plan.follows_damage && next.is_in_time)
        advice +=
            fmt::format(", and {}={} those after them", group_.value(), next.plan.last.value());
      return falls_short(fmt::format("{} ({})", gap_text(position), advice));
    }
  }
  if (has_old_offsets)
    plan.notes.push_back(
        named(fmt::format("the offsets of that time are in a gap of the backup. {}",
                          stretches_[chosen].plan.time_ns == 0
                              ? "It has no earlier ones, so consumers begin without offsets"
                              : fmt::format("It gets those of {}, so consumers repeat some entries",
                                            moment_text(stretches_[chosen].plan.time_ns)))));
  if (is_suspect_ && !damage_is_late_)
    return falls_short(fmt::format("the damage may have hit its entries after index {}",
                                   stretches_.back().end.prev_index.value()));
  if (last_early_ != Index{})
    return falls_short(fmt::format(
        "its times are wrong: an entry after index {1} has a time after --to-time, but entry "
        "{2} was appended before it (choose with --to-index {0}={1} or {0}={2})",
        group_.value(), last, last_early_.value()));
  if (end_is_in_doubt_)
    return falls_short(fmt::format(
        "its times are wrong: an entry after index {1} has a time in the future, and may be "
        "earlier than --to-time (choose with --to-index {0}={1} or a higher index)",
        group_.value(), last));
  // The entries of a copy are older than the runs that take them. A quiet group looks the same.
  if (goal_ns_ && damage_follows && !has_old_offsets)
    plan.notes.push_back(named(fmt::format(
        "damage follows index {}. If this log is a copy, it may lack entries up to --to-time",
        last)));
  if (goal_is_passed()) return;
  if (std::ranges::binary_search(manifest.missed, group_))
    return falls_short("the last run left it out");
  if (lost_end_) falls_short(lost_end_->text());
}

void LogPlanner::report_gaps(std::size_t chosen, Plan& plan) const {
  for (std::size_t position = 1; position < stretches_.size(); ++position) {
    const Stretch& stretch = stretches_[position];
    if (has_snapshot_for_gap(stretch)) continue;
    if (stretch.gap == Gap::kDamaged || (stretch.gap == Gap::kTrimmed && stretch.gap_is_new))
      plan.gaps.push_back(named(gap_text(position)));
  }
  if (goal_ns_) report_late_start(stretches_[chosen], plan);
}

/// The log ends at the goal, but lacks entries that it still had then.
void LogPlanner::report_late_start(const Stretch& stretch, Plan& plan) const {
  if (stretch.start == Index{} || stretch.start_is_trimmed || has_offsets_ == true ||
      stretch.plan.snapshot_record != 0)
    return;
  if (stretch.gap_is_new)
    plan.notes.push_back(named(fmt::format(
        "it begins after a gap, at index {}, although the log may have had earlier entries then",
        stretch.plan.first.value())));
  if (stretch.gap == Gap::kTrimmed &&
      (stretch.gap_is_new || stretch.start_is_late || stretch.is_of_torn_run))
    plan.tears.push_back(
        {group_, stretch.start_is_late,
         fmt::format("the entries up to {} {} trimmed after --to-time", stretch.start.value(),
                     stretch.start_is_late ? "were" : "may have been")});
}

bool LogPlanner::has_snapshot_for_gap(const Stretch& stretch) const {
  return stretch.gap == Gap::kTrimmed &&
         (stretch.gap_has_state || (stretch.gap_is_compacted && has_bases_)) &&
         snapshots_.lower_bound(stretch.start) != snapshots_.end();
}

std::uint64_t LogPlanner::record_of_first(const LogPlan& log) const {
  const auto found = std::ranges::partition_point(
      records_, [&](const auto& record) { return record.first < log.first; });
  return log.first > log.last || found == records_.end() ? 0 : found->second;
}

std::string LogPlanner::gap_text(std::size_t position) const {
  const Stretch& stretch = stretches_[position];
  if (runs_have_expired_ && stretch.gap == Gap::kTrimmed && !stretch.gap_is_new)
    return fmt::format(
        "the entries up to {} were trimmed before the oldest run that has not expired",
        stretch.start.value());
  const char* const fate = has_snapshot_for_gap(stretch) && !stretch.gap_has_state
                               ? "were trimmed before a backup had them, by compaction"
                           : stretch.gap == Gap::kTrimmed ? "were trimmed before a backup had them"
                                                          : "are missing after damage";
  return fmt::format("entries {} to {} {}", stretches_[position - 1].end.prev_index.value() + 1,
                     stretch.start.value(), fate);
}

std::string LogPlanner::named(const std::string& text) const {
  return fmt::format("group {}: {}", group_.value(), text);
}

void LogPlanner::refuse(const std::string& why) const {
  throw Failure("cannot restore " + named(why));
}

}  // namespace sluice::tools::backup
