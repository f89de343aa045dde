#include "engine/session/offsets_log.h"

#include <algorithm>
#include <coroutine>
#include <span>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/session/deleted_logs.h"

namespace sluice::session {
namespace {

/// A checkpoint follows so many records, and more if it is large: about twice its own bytes.
constexpr std::uint64_t kRecordsPerCheckpoint = 2048;
constexpr std::uint64_t kRecordsPerPart = 64;
/// After so many, a consumer that joins looks for deleted logs without a pause.
constexpr std::uint64_t kJoinedLogsMax = 2048;

bool may_keep_offsets(GroupOwner::Kind owner) {
  using enum GroupOwner::Kind;
  return owner == kNone || owner == kOffsets || owner == kBenchmark;
}

/// Records that the group has offsets, unless it has an owner. A cluster that cannot do that yet
/// is asked again from time to time.
Chore set_owner(Cluster& cluster, GroupId group) {
  constexpr std::uint64_t kAgainMs = 60'000;
  const client::LogEndOptions question{.group = group, .with_config = true};
  const GroupOwner offsets{.kind = GroupOwner::Kind::kOffsets};
  do {
    const client::LogEndOutcome end = co_await cluster.log_end(question);
    if (end.config) {  // else there was no answer, or one from a node of 0.5.0
      if (end.config->owner != GroupOwner()) co_return;
      const Outcome<void> set = co_await admin::set_owner(cluster, group, offsets);
      if (set || set.error().code == Errc::kForbidden) co_return;
    }
  } while (co_await cluster.sleep(kAgainMs));
}

}  // namespace

OffsetsLog::OffsetsLog(Cluster& cluster, std::optional<GroupId> group)
    : cluster_(cluster), next_id_(cluster.io().random() / 2), unsent_id_(next_id_) {
  if (group) open(*group);
}

void OffsetsLog::open(GroupId group) {
  group_ = group;
  cluster_.client().keep_uncompressed(group);
  cluster_.client().act_as(group, client::Sender::kOwner);
  writer_.emplace(cluster_, group, Writer::AfterFailure::kGoOn);
  tail_.emplace(cluster_, group, [this](const LogTail::Entries& entries) { on_entries(entries); });
}

void OffsetsLog::find_default(bool creates) {
  if (!default_) default_ = admin::find_default_offsets(cluster_, creates);
  if (!default_->done()) return;
  const auto found = std::exchange(default_, std::nullopt)->result();
  if (!found) return fail_all(found.error());
  if (*found) return open(**found);
  // Without a group, the ledger is empty, and no record would change that.
  while (!creates && !waiters_.empty()) finish(waiters_.begin()->first, {});
}

// --- writing -------------------------------------------------------------------------------------

void OffsetsLog::write(Record record, Done<void> done) {
  record.id = next_id_++;
  waiters_.emplace(record.id, Waiter{std::move(done), record.encode()});
}

Task<Outcome<void>> OffsetsLog::verdict_of(std::optional<Record> record) {
  struct Pause : std::suspend_always {
    std::coroutine_handle<>* task;
    void await_suspend(std::coroutine_handle<> handle) const { *task = handle; }
  };
  std::coroutine_handle<> task;
  Outcome<void> verdict;
  const Lifetime lifetime;
  Done<void> done = lifetime.guard([&](const Outcome<void>& outcome) {
    verdict = outcome;
    task.resume();
  });
  if (record) {
    write(std::move(*record), std::move(done));
  } else {
    waiters_.emplace(next_id_++, Waiter{std::move(done), {}});
  }
  const Pause pause{{}, &task};
  co_await pause;
  co_return verdict;
}

void OffsetsLog::step(bool follow) {
  forgotten_.clear();
  changed_names_.clear();
  was_replaced_ = false;
  if (!tail_ && !waiters_.empty()) find_default(follow);
  if (!tail_) return;
  if (fault_) {
    fail_all(*fault_);
    if (!follow) {  // the next user looks again: the group may have been created meanwhile
      fault_.reset();
      seeks_from_.reset();
      tail_->seek(applied_.next());
    }
  } else if (follow || !waiters_.empty()) {
    tail_->ask();
  }
  // Nothing is written before it is known that the group holds nobody's data.
  if (!seeks_from_ && tail_->caught_up()) {
    for (auto at = waiters_.lower_bound(unsent_id_); at != waiters_.end(); ++at) {
      if (!keeps_all_ && !at->second.record.empty()) {
        if (!owner_) owner_ = set_owner(cluster_, group_);
        if (retention_.done()) retention_ = end_retention();
        break;
      }
      send(at->first, at->second);
      unsent_id_ = at->first + 1;
    }
  }
  while (!waiters_.empty()) {
    const auto& [id, waiter] = *waiters_.begin();
    if (!waiter.index || *waiter.index > applied_) break;
    // A record that still waits here was passed over with a checkpoint: its verdict is lost.
    finish(id, waiter.record.empty() ? Outcome<void>()
                                     : cluster_.failure(group_, Errc::kTimeout, /*changes=*/true));
  }
  writer_->step();
}

void OffsetsLog::send(std::uint64_t id, Waiter& waiter) {
  const auto wait_for = [this, id](Index index) {
    if (const auto found = waiters_.find(id); found != waiters_.end()) found->second.index = index;
  };
  const auto wait_for_end = [this, id, wait_for, wrote = !waiter.record.empty()] {
    const auto tag = tag_of<client::LogEndOutcome>([this, id, wait_for, wrote](const auto& end) {
      if (end.code != Errc::kOk) return finish(id, cluster_.failed_change(group_, end.code, wrote));
      wait_for(end.commit_index);
    });
    cluster_.client().log_end(tag, {.group = group_, .timeout_ms = cluster_.timeout_ms()});
  };
  if (waiter.record.empty()) return wait_for_end();
  SLUICE_CHECK(keeps_all_ && !waiter.sent);
  waiter.sent = true;
  writer_->append(waiter.record, [this, id, wait_for, wait_for_end](const Outcome<Index>& index) {
    if (!index) return finish(id, std::unexpected(index.error()));
    *index == Index(0) ? wait_for_end() : wait_for(*index);
  });
}

void OffsetsLog::finish(std::uint64_t id, Outcome<void> outcome) {
  if (auto waiter = waiters_.extract(id)) waiter.mapped().done(std::move(outcome));
}

void OffsetsLog::fail_all(const Error& error) {
  for (auto& [id, waiter] : std::exchange(waiters_, {})) {
    waiter.done(std::unexpected(Error{error.code, error.message, waiter.sent}));
  }
}

// --- reading -------------------------------------------------------------------------------------

void OffsetsLog::on_entries(const LogTail::Entries& entries) {
  if (!entries) {
    if (entries.error().code == Errc::kTrimmed) {
      seeks_from_ = tail_->cursor().first_index();
      checkpoints_ = {};
      tail_->seek(*seeks_from_);
    } else if (entries.error().code == Errc::kConflict) {
      start_over();
    } else if (entries.error().is_temporary()) {
      fail_all(entries.error());
    } else {
      fault_ = entries.error();
    }
    return;
  }
  for (const client::Entry& entry : *entries) {
    if (!entry.internal && !take(entry)) return;
    if (seeks_from_) continue;
    applied_ = entry.next().prev();
    if (!entry.internal) last_entry_ = {applied_, entry.term, entry.time_ns};
  }
  if (seeks_from_ && tail_->caught_up()) {
    set_fault(Errc::kTrimmed, "was trimmed by others, so offsets are lost: name a new group");
  }
}

void OffsetsLog::start_over() {
  ledger_ = {};
  applied_ = checkpoint_index_ = {};
  checkpoints_ = {};
  seeks_from_.reset();
  records_ = checkpoint_parts_ = 0;
  has_records_ = keeps_all_ = false;
  ++losses_;
  was_replaced_ = true;
  tail_->seek(Index(1));
  // The indexes that the sent ones wait for may be of the lost part.
  while (!waiters_.empty() && waiters_.begin()->first < unsent_id_) {
    const auto& [id, waiter] = *waiters_.begin();
    finish(id, std::unexpected(Error{
                   Errc::kTimeout, "the offsets " + name_of(group_) + " has lost its last records",
                   waiter.sent}));
  }
}

/// Returns false if the entries behind this one are not to be taken.
bool OffsetsLog::take(const client::Entry& entry) {
  const Result<Record> record = Record::decode(entry.data);
  if (record) {
    has_records_ = true;
    if (record->kind == Record::Kind::kPart) return take_part(*record, entry.index, entry.time_ns);
    if (!seeks_from_) apply(*record, entry.index, entry.time_ns);
  } else if (record.error() == Errc::kBadVersion) {
    set_fault(Errc::kBadVersion, "has records of a newer Sluice: upgrade this program");
  } else if (!has_records_ && !seeks_from_) {
    set_fault(Errc::kInvalidRequest, "holds other data: name a group that serves nothing else");
  } else {
    has_foreign_ = true;
  }
  return !fault_;
}

bool OffsetsLog::take_part(const Record& part, Index index, std::uint64_t time_ns) {
  std::optional<Checkpoint> checkpoint = checkpoints_.take(part);
  if (!checkpoint || checkpoint->index >= index) return true;
  checkpoint_index_ = std::max(checkpoint_index_, checkpoint->index);
  checkpoint_parts_ = part.parts;
  records_ = 0;
  if (!seeks_from_ || checkpoint->index.next() < *seeks_from_) return true;
  // Other records lie between the checkpoint's index and its parts. They are read again.
  ledger_ = std::move(checkpoint->ledger);
  ledger_.assume_active(time_ns);
  applied_ = checkpoint->index;
  was_replaced_ = true;
  seeks_from_.reset();
  checkpoints_ = {};
  tail_->seek(applied_.next());
  return false;
}

void OffsetsLog::apply(const Record& record, Index index, std::uint64_t time_ns) {
  if (record.kind == Record::Kind::kForget) {
    for (const auto& [id, member] : ledger_.team(record.name).members) forgotten_.insert(id);
  }
  const Errc verdict = ledger_.apply(record, index, time_ns);
  if (record.kind != Record::Kind::kCommit && record.kind != Record::Kind::kBeat)
    changed_names_.insert(record.name);
  was_replaced_ |= record.drops_logs();
  ++records_;
  if (record.kind == Record::Kind::kJoin) joined_logs_ += record.logs.size();
  if (!waiters_.contains(record.id)) return;
  if (record.kind == Record::Kind::kJoin && ledger_.must_stop_older())
    writer_->append(Record{.kind = Record::Kind::kStopOlder}.encode(),
                    [](const Outcome<Index>&) {});
  // All sessions count alike, so only one writes the checkpoint.
  const bool compacts =
      records_ % (kRecordsPerCheckpoint + kRecordsPerPart * checkpoint_parts_) == 0;
  if (compacts) compact(index);
  const bool joins = record.kind == Record::Kind::kJoin &&
                     (cluster_.now_ms() >= next_drop_ms_ || joined_logs_ >= kJoinedLogsMax);
  if ((compacts || joins || verdict == Errc::kTooLarge) && dropping_.done())
    dropping_ = drop_deleted_logs(time_ns);
  if (verdict == Errc::kOk) return finish(record.id, {});
  finish(record.id, refusal(verdict, verdict == Errc::kFenced
                                         ? "another consumer of this name has taken over"
                                         : "the offsets group is full: forget names (sluice "
                                           "consumer forget --idle), or use a second group"));
}

// --- keeping the log short -----------------------------------------------------------------------

/// Writes a checkpoint, and trims to the one before, which is known to be whole. So a crash at any
/// step loses nothing, and readers that are a little behind find their records.
void OffsetsLog::compact(Index index) {
  for (const Record& part : split_checkpoint(ledger_, index, cluster_.io().random())) {
    writer_->append(part.encode(), [](const Outcome<Index>&) {});
  }
  if (has_foreign_ || checkpoint_index_ == Index(0)) return;
  // A failure is not reported: the next checkpoint tries again.
  trim_ = cluster_.trim(group_, checkpoint_index_.next());
}

Chore OffsetsLog::drop_deleted_logs(std::uint64_t time_ns) {
  constexpr std::uint64_t kDropPauseMs = 60'000;
  next_drop_ms_ = cluster_.now_ms() + kDropPauseMs;
  joined_logs_ = 0;
  std::vector<GroupId> unused = ledger_.unused_logs(time_ns);
  if (unused.empty()) co_return;
  // A node of 0.5.0 would send the statuses of all its groups.
  const client::LogEndOptions question{.group = group_, .with_config = true};
  const client::LogEndOutcome end = co_await cluster_.log_end(question);
  if (!end.config) co_return;
  auto search = find_deleted(cluster_, std::move(unused));
  const std::vector<GroupId> logs = co_await search;
  // In portions, which fit into the smallest batch.
  constexpr std::size_t kLogsMax = 512;
  for (std::span<const GroupId> rest = logs; !rest.empty() && keeps_all_;) {
    const auto some = rest.first(std::min(rest.size(), kLogsMax));
    rest = rest.subspan(some.size());
    writer_->append(
        Record{.kind = Record::Kind::kBeat, .logs = {some.begin(), some.end()}}.encode(),
        [](const Outcome<Index>&) {});
  }
}

/// The retention of the nodes would delete offsets. So no record is written before it is off.
Chore OffsetsLog::end_retention() {
  if (!has_records_) {  // an empty log can be somebody else's, and this session acts as its owner
    const client::LogEndOptions question{.group = group_, .with_config = true};
    const client::LogEndOutcome end = co_await cluster_.log_end(question);
    if (end.code != Errc::kOk) co_return fail_all(cluster_.failure(group_, end.code).error());
    if (end.config && !may_keep_offsets(end.config->owner.kind)) {
      co_return set_fault(Errc::kInvalidRequest,
                          "has another owner: name a group that serves nothing else");
    }
  }
  const Retention all{Retention::kAll, Retention::kAll};
  const client::TrimOutcome outcome = co_await cluster_.set_retention(group_, all);
  keeps_all_ = outcome.code == Errc::kOk;
  if (keeps_all_) co_return;
  Error error = cluster_.failure(group_, outcome.code).error();
  error.message = "cannot turn off the retention of the offsets " + error.message;
  fail_all(error);
}

void OffsetsLog::set_fault(Errc code, const std::string& why) {
  fault_ = Error{code, "the offsets " + name_of(group_) + " " + why};
}

}  // namespace sluice::session
