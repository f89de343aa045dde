#include "tools/listeners/kafka/compaction/schedule.h"

#include <algorithm>
#include <limits>

#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {
namespace {

constexpr std::int64_t kNotDue = std::numeric_limits<std::int64_t>::max();

/// Passes that may gain little rewrite 100 kB for each second between them.
std::int64_t pause_ms(std::uint64_t size_bytes, const CompactionRules& rules) {
  return std::min(static_cast<std::int64_t>(size_bytes / 100), rules.lag_ms_max);
}

/// Retention waits for a quarter more than its limit. So it rewrites a record 5 times at most.
std::uint64_t with_slack(std::uint64_t limit) { return limit + limit / 4; }

std::int64_t age_ms_max(const Retention& retention) {
  if (retention.age_ns == Retention::kAll) return CompactionRules::kNeverMs;
  return std::min(static_cast<std::int64_t>(with_slack(retention.age_ns / 1'000'000)),
                  CompactionRules::kNeverMs);
}

bool has_ratio(std::uint64_t dirty_bytes, std::uint64_t all_bytes, const CompactionRules& rules) {
  return static_cast<double>(dirty_bytes) >= rules.dirty_ratio * static_cast<double>(all_bytes);
}

/// Each pass copies the head. So it waits until it can clean a quarter of that size.
std::uint64_t gain_bytes_min(const CompactionRules& rules) {
  return static_cast<std::uint64_t>(std::max(rules.dirty_bytes_min, rules.head_bytes / 4));
}

/// The engine counts only the log as dirty, and not the records that a pass had to copy.
std::int64_t dirty_due_ms(const PassSummary& made, const CompactionRules& rules,
                          std::int64_t mark_ms) {
  if (made.lacked_scratch && made.removed_records > 0) return mark_ms;
  std::int64_t due_ms =
      std::max(made.dirty_oldest_ms + rules.lag_ms_max, mark_ms + rules.lag_ms_min / 4);
  if (has_ratio(made.dirty_bytes, made.size_bytes, rules)) {
    const bool is_large = made.dirty_bytes - made.head_bytes >= gain_bytes_min(rules);
    due_ms = std::min(due_ms, std::max(made.dirty_newest_ms + rules.lag_ms_min,
                                       is_large ? 0 : made.dirty_oldest_ms + rules.segment_ms));
  }
  // While a transaction holds them back, the pauses double.
  const std::int64_t held_ms =
      mark_ms - made.dirty_oldest_ms - std::max(rules.lag_ms_min, rules.head_ms());
  return std::max(due_ms, mark_ms + std::min(held_ms, rules.lag_ms_max));
}

}  // namespace

std::int64_t next_pass_ms(const PassSummary& made, const PassFacts& facts, std::int64_t mark_ms) {
  const CompactionRules& rules = facts.rules;
  if (!facts.compacts) return 0;
  std::int64_t due_ms = made.dirty_bytes > 0 ? dirty_due_ms(made, rules, mark_ms) : kNotDue;
  if (made.tombstone_ms != 0)
    due_ms = std::min(due_ms, std::max(made.tombstone_ms + rules.tombstone_ms,
                                       mark_ms + pause_ms(made.size_bytes, rules)));
  if (made.size_bytes > 0 && facts.retention.age_ns != Retention::kAll)
    due_ms = std::min(due_ms, made.oldest_ms + age_ms_max(facts.retention));
  return due_ms == kNotDue ? 0 : std::max(due_ms, mark_ms + CompactionRules::kPauseMsMin);
}

bool is_short_of_space(const DiskSpace& disk, std::uint64_t head_bytes) {
  constexpr std::uint64_t kMarginBytesMax = std::uint64_t{1} << 30;
  return disk.free_bytes < 2 * head_bytes + std::min(disk.size_bytes / 10, kMarginBytesMax);
}

std::uint64_t Backlog::head_bytes() const {
  if (rules.head_ms() == 0) return 0;
  return std::min(static_cast<std::uint64_t>(rules.head_bytes), view.base.size_bytes + log_bytes);
}

/// The new entries first fill the head, as far as the base does not.
std::uint64_t Backlog::log_bytes_min() const {
  if (rules.head_ms() == 0) return static_cast<std::uint64_t>(rules.dirty_bytes_min);
  const auto head_bytes = static_cast<std::uint64_t>(rules.head_bytes);
  return head_bytes - std::min(head_bytes, view.base.size_bytes) + gain_bytes_min(rules);
}

bool Backlog::may_have_head_in_base(std::int64_t now_ms) const {
  const auto mark_ms = static_cast<std::int64_t>(view.base.time_ns / 1'000'000);
  return view.base.index != Index{} && rules.head_ms() > 0 && now_ms < mark_ms + rules.lag_ms_max;
}

std::int64_t Backlog::lag_ms_max() const {
  std::int64_t lag_ms = std::min(rules.lag_ms_max, age_ms_max(view.retention));
  if (has_ratio(log_bytes, log_bytes + view.base.size_bytes, rules))
    lag_ms = std::min(lag_ms, std::max(rules.segment_ms, rules.lag_ms_min));
  return std::max(lag_ms, CompactionRules::kPauseMsMin);
}

bool Backlog::has_dead_records(std::int64_t now_ms) const {
  if (!view.compacted || view.lacks_base) return false;
  const std::int64_t first = first_offset(partition.format, view);
  const std::int64_t end = end_offset(partition.format, view);
  if (std::max(BaseNotes::of(view.base).settled, first) < std::min(cleaned_end, end)) return true;
  const std::int64_t deleted = std::min(partition.start_offset, end) - first;
  if (deleted <= 0) return false;
  const std::int64_t age_ms = now_ms - static_cast<std::int64_t>(view.base.time_ns / 1'000'000);
  return deleted >= (end - first) / 4 ||
         age_ms >= pause_ms(view.base.size_bytes + log_bytes, rules);
}

/// The log counts too. If compaction ends before the trim, the base goes and readers get the log.
std::int64_t Backlog::own_cleaned_end(const BaseView& served) const {
  return std::min(BaseNotes::of(served).settled, trimmed_offset(partition.format, view));
}

bool Backlog::is_above_retention() const {
  const std::uint64_t bytes_max = view.retention.bytes;
  return bytes_max != Retention::kAll && log_bytes > bytes_max / 4 &&
         view.base.size_bytes + log_bytes > with_slack(bytes_max);
}

}  // namespace sluice::kafka
