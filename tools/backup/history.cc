// A time is restorable unless a rule of LogPlanner could refuse it. In doubt it is left out.
#include "tools/backup/history.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "engine/group/remembered.h"
#include "engine/group/state_rules.h"
#include "tools/backup/offsets_batch.h"
#include "tools/backup/parts.h"
#include "wire/control.h"

namespace sluice::tools::backup {
namespace {

constexpr std::uint64_t kForever = ~std::uint64_t{0};

/// Adds the times from `from_ns` on that are before `end_ns`.
void add_period(std::vector<Period>& periods, std::uint64_t from_ns, std::uint64_t end_ns) {
  if (from_ns >= end_ns) return;
  if (periods.empty() || from_ns > periods.back().to_ns || end_ns <= periods.back().from_ns)
    return periods.push_back({from_ns, end_ns - 1});
  periods.back() = {std::min(periods.back().from_ns, from_ns),
                    std::max(periods.back().to_ns, end_ns - 1)};
}

std::vector<Period> without(Period whole, std::vector<Period> holes) {
  std::ranges::sort(holes, {}, &Period::from_ns);
  std::vector<Period> rest;
  for (const Period& hole : holes) {
    add_period(rest, whole.from_ns, std::min(hole.from_ns, whole.to_ns + 1));
    whole.from_ns = std::max(whole.from_ns, hole.to_ns + 1);
  }
  add_period(rest, whole.from_ns, whole.to_ns + 1);
  return rest;
}

/// Follows one group, and collects the times for which it cannot be restored.
class LogHistory {
 public:
  /// `unknown_ns`: the earliest time at which the group may have had entries.
  explicit LogHistory(std::uint64_t unknown_ns) : unknown_ns_(unknown_ns) {}

  void take_start(const Record& record, bool follows_run) {
    group::ProducerTable producers(1);
    const auto remembered = group::decode_remembered(record.bytes, producers);
    if (!remembered) throw Failure("the backup needs a newer version of Sluice");
    close_hole_without_trim();
    start_ = record.point.prev_index;
    has_state_ = remembered->members.needs_snapshot();
    is_deleted_ = false;
    const bool lacks_data =
        (remembered->data_end ? remembered->data_end->last_index : start_) > last_;
    gap_is_new_ = lacks_data && (follows_run || last_ != Index{});
    if (gap_is_new_) {
      gaps_.push_back({{record.group, last_.next(), start_},
                       {unknown_ns_, kForever},
                       is_compacted_after(remembered->members.compacted_from, last_)});
      if (remembered->members.has_state) gap_ends_with_state_.insert(start_);
    }
    awaits_trim_ = lacks_data;
    if (!hole_ns_ && (lacks_data || (has_state_ && start_ != Index{}))) hole_ns_ = unknown_ns_;
    last_ = start_;
  }

  void take_batch(BatchView batch) {
    if (!has_offsets_ && batch.kind() == BatchKind::kData) has_offsets_ = has_offsets(batch);
    has_state_ |= batch.kind() == BatchKind::kTrim && control_as<SnapshotMark>(batch).has_value();
    if (const auto mark = control_as<CompactionMark>(batch); mark && mark->from == Index{})
      has_state_ = false;
    last_ns_ = is_of_clients(batch) ? time_of(batch) : std::max(last_ns_, time_of(batch));
    if (last_ == start_) first_batch_ = {batch.last_index(), last_ns_};
    last_ = batch.last_index();
    take_trim(batch);
    if (is_of_clients(batch)) {
      add_period(disorders_, last_ns_, latest_ns_);
      if (last_ns_ > latest_ns_ + kClockSkewNsMax) jumps_.push_back({latest_ns_, last_ns_});
      latest_ns_ = std::max(latest_ns_, last_ns_);
    }
    close_hole_if_whole();
  }

  void take_piece(const Record& record) {
    has_bases_ |= ends_base(record);
    needed_.take(record);
    if (record.number + record.bytes.size() == record.size_bytes)
      snapshots_[record.point.prev_index] = std::max(record.point.prev_index, needed_.index());
  }

  void take_deletion(const Record& record) {
    if (std::exchange(is_deleted_, true)) return;
    close_hole_without_trim();
    close_hole(record.number);
    const std::optional<Gap> gap = gap_of(record, last_);
    if (!gap) return;
    gaps_.push_back({*gap, {unknown_ns_, std::max(record.number, unknown_ns_ + 1) - 1}});
    add_period(holes_, unknown_ns_, record.number);
  }

  /// The run that ends next has not taken the log at its cut.
  void take_tear() { gap_is_new_ = true; }

  void end_run(std::uint64_t time_ns, bool has_group) {
    close_hole_if_whole();
    last_ns_ = std::min(last_ns_, time_ns + 1);
    add_period(disorders_, time_ns + 1, latest_ns_);
    for (const Period& jump : std::exchange(jumps_, {})) {
      if (jump.to_ns > time_ns + kClockSkewNsMax)
        add_period(disorders_, std::max(jump.from_ns, unknown_ns_), time_ns + 1);
    }
    if (has_group) unknown_ns_ = time_ns + 1;
  }

  void finish(std::uint64_t end_ns, History& history, std::vector<Period>& holes) {
    close_hole_without_trim();
    close_hole(end_ns + 1);
    for (History::TimedGap& one : gaps_) {
      if (!one.gap.is_deleted) {
        one.gap.of_offsets = has_offsets_ == true;
        one.is_compacted =
            ((one.is_compacted && has_bases_) || gap_ends_with_state_.contains(one.gap.last)) &&
            snapshots_.lower_bound(one.gap.last) != snapshots_.end();
      }
      (one.is_compacted ? history.compacted : history.gaps).push_back(one);
    }
    if (has_offsets_ != true) holes.insert(holes.end(), holes_.begin(), holes_.end());
    holes.insert(holes.end(), disorders_.begin(), disorders_.end());
    if (!is_deleted_) add_period(holes, unknown_ns_, kForever);
  }

 private:
  /// Before the trim that has led to its start, the log had entries that the backup lacks.
  void take_trim(BatchView batch) {
    const Index target = batch.kind() == BatchKind::kTrim ? trim_target(batch) : Index{};
    if (target <= start_ || time_of(batch) + kClockSkewNsMax < latest_ns_) return;
    if (target > first_batch_.last) close_hole_without_trim();
    awaits_trim_ = false;
  }

  /// The log of a restored cluster begins without its trim, and so does one after an expiry.
  void close_hole_without_trim() {
    if (awaits_trim_ && !gap_is_new_ && last_ != start_ && needs_no_snapshot())
      close_hole(first_batch_.time_ns);
  }

  [[nodiscard]] bool needs_no_snapshot() const {
    return !has_state_ && (snapshots_.empty() || has_bases_);
  }

  /// After a gap a log is whole from its trim on, and a state from its snapshot on.
  void close_hole_if_whole() {
    if (!hole_ns_ || last_ == start_) return;
    const auto snapshot = snapshots_.lower_bound(start_);
    const bool has_snapshot = snapshot != snapshots_.end() && snapshot->second <= last_;
    if (has_snapshot || (needs_no_snapshot() && (!awaits_trim_ || has_offsets_ == true)))
      close_hole(last_ns_);
  }

  void close_hole(std::uint64_t end_ns) {
    if (!hole_ns_) return;
    add_period(holes_, *hole_ns_, end_ns);
    hole_ns_.reset();
    for (History::TimedGap& one : gaps_) {
      if (one.period.to_ns == kForever)
        one.period.to_ns = std::max(end_ns, one.period.from_ns + 1) - 1;
    }
  }

  std::uint64_t unknown_ns_;  // the runs so far have the group up to just before this time
  Index start_, last_;
  std::uint64_t last_ns_ = 0;
  std::uint64_t latest_ns_ = 0;  // of the entries of clients
  bool has_state_ = false, has_bases_ = false, is_deleted_ = false;
  struct {
    Index last;
    std::uint64_t time_ns = 0;
  } first_batch_;             // after `start_`
  bool awaits_trim_ = false;  // `start_` follows entries that the backup lacks
  bool gap_is_new_ = false;   // an earlier run could have had them
  std::optional<bool> has_offsets_;
  std::map<Index, Index> snapshots_;  // to the index that each one needs
  NeededIndex needed_;                // by the open one

  std::optional<std::uint64_t> hole_ns_;  // the beginning of a hole whose end is not known yet
  std::vector<Period> holes_;
  std::vector<Period> disorders_;  // an entry after such a time precedes one before it
  std::vector<Period> jumps_;      // of latest_ns_ in the open run; one may lead beyond its end
  std::vector<History::TimedGap> gaps_;
  std::set<Index> gap_ends_with_state_;
};

class HistoryReader {
 public:
  explicit HistoryReader(const Manifest& manifest) : manifest_(manifest) {}

  /// Throws WrongPart for a part that is not in `wrong_parts`.
  [[nodiscard]] History run(Store& store, const std::set<std::size_t>& wrong_parts) {
    read_records(
        store, manifest_, {0, manifest_.whole_parts, wrong_parts},
        [this](std::uint64_t number, const Record& record) { take(number, record); },
        [this](const std::string& damage) {
          history_.damage.push_back(damage);
          add_period(holes_, after_last_run_ns(), kForever);
        });
    for (auto& [group, log] : logs_) log.finish(manifest_.time_ns, history_, holes_);
    const std::uint64_t first_ns = first_entry_ns_ != kForever ? first_entry_ns_ : first_own_ns_;
    const std::uint64_t from_ns = manifest_.oldest_ns != 0 ? manifest_.oldest_ns : first_ns;
    history_.restorable = without({from_ns, manifest_.time_ns}, holes_);
    return std::move(history_);
  }

 private:
  [[nodiscard]] std::uint64_t after_last_run_ns() const {
    return history_.runs.empty() ? 0 : history_.runs.back().time_ns + 1;
  }

  LogHistory& log_of(GroupId group) {
    return logs_.try_emplace(group, after_last_run_ns()).first->second;
  }

  void take(std::uint64_t number, const Record& record) {
    if (record.kind == Record::Kind::kEnd) return end_run(number, record);
    tear_finder_.take(record);
    LogHistory& log = log_of(record.group);
    if (record.kind == Record::Kind::kStart) log.take_start(record, !history_.runs.empty());
    if (record.kind == Record::Kind::kPiece) log.take_piece(record);
    if (record.kind == Record::Kind::kDeleted) log.take_deletion(record);
    if (record.kind != Record::Kind::kBatches) return;
    for (const BatchView batch : batches_in(record.bytes)) {
      log.take_batch(batch);
      if (batch.kind() == BatchKind::kData) entries_ += batch.entry_count();
      std::uint64_t& first_ns = is_of_clients(batch) ? first_entry_ns_ : first_own_ns_;
      first_ns = std::min(first_ns, time_of(batch));
    }
  }

  void end_run(std::uint64_t number, const Record& end) {
    const std::vector<GroupId> missed = missed_groups(end);
    for (const GroupId group : missed) (void)log_of(group);
    std::vector<Tear> tears = tear_finder_.end_run(end);
    for (const Tear& tear : tears) log_of(tear.group).take_tear();
    for (auto& [group, log] : logs_)
      log.end_run(end.number, !std::ranges::binary_search(missed, group));
    const std::uint64_t end_bytes = number - 1 + kRecordHeaderBytes + end.bytes.size();
    history_.runs.push_back({end.number, std::exchange(entries_, 0),
                             end_bytes - std::exchange(run_begin_bytes_, end_bytes), missed,
                             std::move(tears)});
  }

  const Manifest& manifest_;
  History history_;
  TearFinder tear_finder_;
  std::map<GroupId, LogHistory> logs_;
  std::vector<Period> holes_;
  std::uint64_t entries_ = 0, run_begin_bytes_ = 0;  // of the open run
  std::uint64_t first_entry_ns_ = kForever, first_own_ns_ = kForever;
};

}  // namespace

History read_history(Store& store, const Manifest& manifest) {
  for (std::set<std::size_t> wrong_parts;;) {
    try {
      return HistoryReader(manifest).run(store, wrong_parts);
    } catch (const WrongPart& wrong) {
      wrong_parts.insert(wrong.position);
    }
  }
}

}  // namespace sluice::tools::backup
