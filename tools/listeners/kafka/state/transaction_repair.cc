// Transactions: after a restore or a loss, the state and the logs end at different moments.
//
// - A log has transactions that the state does not know. They all lie after Log::marked, so one
//   range of all producers aborts them, and no log is read.
// - The state has commits whose records a log lacks. A restore undoes them from the history, with
//   the commits that build on them. After a loss they stay, and are reported.
// - Nothing tells whether a log has all records of a commit without its marker. So that is aborted.
// - A log has records whose ranges the state has forgotten. Their markers bring the ranges back.
//
// All producers are retired. So no committed batch follows an aborted one without an abort marker.
#include <algorithm>

#include "tools/listeners/kafka/state/transactions.h"

namespace sluice::kafka {
namespace {

std::optional<GroupId> torn_log(const Transaction& transaction,
                                const std::map<GroupId, FoundLog>& logs) {
  for (const auto& [log, part] : transaction.parts) {
    const auto known = logs.find(log);
    if (known == logs.end() || part.from >= part.marker) continue;
    const FoundLog& found = known->second;
    if (part.marker + found.shift > found.end.offset) return log;
    if (part.marker > found.lost_from && part.from < found.lost_end - found.shift) return log;
  }
  return std::nullopt;
}

/// What undone commits have touched. A later commit builds on them if it has the same id, continues
/// their offsets, or has consumed their records.
class Undone {
 public:
  void add(std::string_view id, const Transaction& transaction) {
    ids_.insert(id);
    for (const auto& [key, offset] : transaction.offsets) offsets_.insert(key);
    for (const auto& [log, part] : transaction.parts) {
      if (part.marker < 0) continue;  // nobody has read it
      std::int64_t& first = firsts_.try_emplace(log, part.from).first->second;
      first = std::min(first, part.from);
    }
  }

  [[nodiscard]] bool is_needed_by(std::string_view id, const Transaction& transaction) const {
    return ids_.contains(id) || std::ranges::any_of(transaction.offsets, [&](const auto& of) {
             const auto first = firsts_.find(of.first.second);
             const bool has_read = first != firsts_.end() && of.second.value.offset > first->second;
             return has_read || offsets_.contains(of.first);
           });
  }

 private:
  std::set<std::string_view> ids_;
  std::set<OffsetKey> offsets_;
  std::map<GroupId, std::int64_t> firsts_;
};

/// Between the lost records, the shift of an offset is not known. Aborted ranges grow there.
std::int64_t lowest_place(std::int64_t offset, const FoundLog& found) {
  const bool is_after = offset + found.shift >= found.lost_end;
  return std::min(is_after ? offset + found.shift : offset, found.end.offset);
}

std::int64_t highest_place(std::int64_t offset, const FoundLog& found) {
  return std::min(offset >= found.lost_from ? offset + found.shift : offset, found.end.offset - 1);
}

/// A period is at most as long as it is old, so their number grows with the logarithm of the time.
void add_to_periods(std::map<std::int64_t, std::int64_t>& periods, std::int64_t time_ms,
                    std::int64_t from) {
  constexpr std::size_t kPeriodsMax = 16;
  constexpr std::uint64_t kPeriodMsMin = 5000;
  std::int64_t& least = periods.try_emplace(time_ms, from).first->second;
  least = std::min(least, from);
  const auto join_next = [&](auto period) {
    std::next(period)->second = std::min(std::next(period)->second, period->second);
    return periods.erase(period);
  };
  const auto end_ms = [](auto period) { return static_cast<std::uint64_t>(period->first); };
  const auto newest = std::prev(periods.end());
  for (auto period = std::next(periods.begin()); period != periods.end() && period != newest;) {
    const auto next = std::next(period);
    const bool is_short = end_ms(next) - end_ms(std::prev(period)) <=
                          std::max(kPeriodMsMin, end_ms(newest) - end_ms(next));
    period = is_short ? join_next(period) : next;
  }
  if (periods.size() > kPeriodsMax) join_next(periods.begin());
}

}  // namespace

void Transactions::remember(Completed commit) {
  history_bytes_ += commit.transaction.size_bytes;
  history_.push_back(std::make_shared<const Completed>(std::move(commit)));
  trim_history(kHistoryBytesMax);
}

void Transactions::trim_history(std::int64_t bytes_max) {
  for (; !history_.empty() && history_bytes_ > bytes_max; history_.pop_front()) {
    const Completed& oldest = *history_.front();
    history_bytes_ -= oldest.transaction.size_bytes;
    for (const auto& [group, part] : oldest.transaction.parts) {
      const auto log = logs_.find(group);
      if (log == logs_.end()) continue;
      log->second.settled_marker = std::max(log->second.settled_marker, part.marker);
      add_to_periods(log->second.settled, oldest.completed_ms, part.from);
    }
  }
}

std::int64_t Transactions::compactable_end(GroupId log, std::int64_t mark_time_ms) const {
  if (!logs_.contains(log)) return kNoOffsetLimit;
  std::int64_t end = kNoOffsetLimit;
  // The mark has waited for longer than the history lasts.
  if (const auto& periods = partition(log).settled;
      periods.upper_bound(mark_time_ms) != periods.end()) {
    for (auto period = periods.upper_bound(mark_time_ms - kBackupSkewMs); period != periods.end();
         ++period)
      end = std::min(end, period->second);
  }
  const auto hold = [&](const Transaction& transaction) {
    const auto part = transaction.parts.find(log);
    if (part != transaction.parts.end()) end = std::min(end, part->second.from);
  };
  for (const auto& [id, transaction] : running_) hold(transaction);
  for (auto commit = history_.rbegin();
       commit != history_.rend() && (*commit)->completed_ms > mark_time_ms - kBackupSkewMs;
       ++commit)
    hold((*commit)->transaction);
  return end;
}

std::vector<Casualty> Transactions::casualties(const std::map<GroupId, FoundLog>& logs) const {
  using enum Casualty::Cause;
  std::map<std::int64_t, Casualty> commits;
  for (const auto& commit : history_)
    commits[commit->transaction.decided_index] = {commit->id, &commit->transaction, kDependent};
  for (const auto& [id, transaction] : running_) {
    if (transaction.decision == Decision::kCommit)
      commits[transaction.decided_index] = {id, &transaction, kIncomplete};
  }
  std::vector<Casualty> result;
  Undone undone;
  for (auto& [index, commit] : commits) {
    if (commit.cause != kIncomplete) {
      const std::optional<GroupId> log = torn_log(*commit.transaction, logs);
      if (!log && !undone.is_needed_by(commit.id, *commit.transaction)) continue;
      if (log) commit = {commit.id, commit.transaction, kTorn, *log};
    }
    undone.add(commit.id, *commit.transaction);
    result.push_back(commit);
  }
  return result;
}

bool Transactions::knows_outcome(GroupId log, std::int64_t producer_id, std::int64_t offset) const {
  const auto has_it = [&](const Transaction& transaction) {
    const auto part = transaction.parts.find(log);
    return transaction.producer_id == producer_id && part != transaction.parts.end() &&
           part->second.from <= offset && (part->second.marker < 0 || offset < part->second.marker);
  };
  return partition(log).aborted.covers(producer_id, offset) ||
         std::ranges::any_of(running_, [&](const auto& of) { return has_it(of.second); }) ||
         std::ranges::any_of(history_, [&](const auto& one) { return has_it(one->transaction); });
}

void Transactions::revive(const command::ReviveRecords& revive) {
  if (revive.forgotten_end <= 0 || partition(revive.log).forgotten_end() != revive.forgotten_end)
    return;
  Log& log = change(revive.log);
  // Each node of the cluster sends these ranges, and the state has kept those that end late.
  std::vector<AbortedRange> ranges = revive.aborted;
  std::erase_if(ranges, [&](const AbortedRange& range) {
    return log.aborted.covers(range.producer_id, range.first);
  });
  range_count_ -= log.aborted.size();
  log.aborted.add(ranges);
  range_count_ += log.aborted.size();
  if (revive.completes_ranges) log.deleted_end = log.cleaned_end = 0;
}

Verdict Transactions::run(command::RepairTransactions& repair, const Step& step) {
  const bool is_restored = !repair.cluster.empty();
  if (is_restored && step.context.is_adopted_by(repair.cluster)) return {};
  for (FoundLog& found : repair.logs) {
    // Each node of a restored cluster sends these commands. Offsets must move only once.
    if (partition(found.log).marked.offset >= found.end.offset) found.shift = 0;
    found_[found.log] = found;
  }
  if (!repair.is_last) return {};

  if (is_restored) undo_casualties(step);
  trim_history(0);  // its offsets may name other records from now on
  for (auto running = running_.begin(); running != running_.end();) {
    const Transaction& transaction = running->second;
    if (transaction.decision == Decision::kCommit)
      for (const auto& [log, part] : transaction.parts) abort_part(transaction, log);
    decide(running++, Decision::kAbort, step);
  }
  for (const TransactionalIds before = ids_; const auto& [id, owner] : before.all()) {
    TransactionalId retired = owner;
    retired.producer.epoch = kRetiredEpoch;
    retired.previous = {};
    retired.cause = EpochCause::kInit;
    ids_.put(id, retired);
  }
  for (const auto& [log, found] : std::exchange(found_, {})) {
    if (step.context.has_partition(log)) fit_to(found);
  }
  return {};
}

void Transactions::undo_casualties(const Step& step) {
  std::vector<Casualty> commits = casualties(found_);
  std::ranges::reverse(commits);
  for (const Casualty& commit : commits) {
    if (commit.cause == Casualty::Cause::kIncomplete) continue;
    for (const auto& [log, part] : commit.transaction->parts) abort_part(*commit.transaction, log);
    for (const auto& [key, offset] : commit.transaction->offsets)
      step.context.exchange(key, offset.replaced);
  }
}

void Transactions::fit_to(const FoundLog& found) {
  Log& log = change(found.log);
  std::vector<AbortedRange> ranges;
  for (const AbortedRange& range : log.aborted.all())
    ranges.push_back(
        {range.producer_id, lowest_place(range.first, found), highest_place(range.last, found)});
  ranges.push_back(
      {AbortedRange::kAllProducers, log.marked.offset + found.shift, found.end.offset - 1});
  range_count_ -= std::exchange(log.aborted, {}).size();
  log.aborted.add(ranges);
  range_count_ += log.aborted.size();
  for (auto& [producer, open] : log.open)
    running_.at(open.id).parts.at(found.log).from = open.from = lowest_place(open.from, found);
  log.marked = found.end;
  log.settled_marker = std::min(log.settled_marker, found.end.offset);
  log.deleted_end = std::min(log.deleted_end, found.end.offset);
  log.cleaned_end = std::min(log.cleaned_end, found.end.offset);
  log.cleaned_ends.clear();
}

}  // namespace sluice::kafka
