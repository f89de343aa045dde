#include "engine/session/replay.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/session/history.h"

namespace sluice::session {
namespace {

/// After this time a majority confirms the end of the log again, so a node that is cut off cannot
/// hold a standby back.
constexpr std::uint64_t kWaitMsMax = 500;

bool names_end_of(const client::Checkpoint& wanted, const client::Entry& entry) {
  const client::Checkpoint found = entry.checkpoint();
  return !entry.internal && found.index == wanted.index &&
         (wanted.term == Term{} || found.term == wanted.term) &&
         (wanted.sequence == Sequence{} || found.sequence == wanted.sequence);
}

/// For a checkpoint below the start of the log, which names only the index and the term of the last
/// deleted record.
bool is_trimmed_and_lost(const client::Checkpoint& wanted, const Probe& found) {
  if (wanted.index == Index{} || wanted.index >= found.first) return false;
  if (found.deleted_data != wanted.index) return found.deleted_data < wanted.index;
  return wanted.term != Term{} && found.deleted_term != Term{} && found.deleted_term != wanted.term;
}

}  // namespace

void Replay::start(Calls& calls, const Request& request, const bool& is_closing, Done<Batch> done) {
  const auto replay = std::make_shared<Replay>(calls, request, is_closing, std::move(done));
  replay->read(replay->start_, /*may_wait=*/true);
}

Replay::Replay(Calls& calls, const Request& request, const bool& is_closing, Done<Batch> done)
    : calls_(calls),
      group_(request.group),
      after_(request.after),
      deadline_ms_(calls.now_ms() + request.wait_ms),
      is_closing_(is_closing),
      done_(std::move(done)),
      start_(request.after.index.next()) {}

void Replay::read(Index from, bool may_wait) {
  const std::uint64_t left_ms = deadline_ms_ - std::min(deadline_ms_, calls_.now_ms());
  const auto wait_ms = static_cast<std::uint32_t>(may_wait ? std::min(left_ms, kWaitMsMax) : 0);
  const auto tag = Calls::tag<client::ReadOutcome>(
      [self = shared_from_this(), from, wait_ms](const client::ReadOutcome& outcome) {
        self->take(outcome, from, wait_ms != 0);
      });
  calls_.client().read(tag,
                       {.group = group_,
                        .from = from,
                        .timeout_ms = std::max(calls_.timeout_ms(), calls_.timeout_ms() + wait_ms),
                        .wait_ms = wait_ms,
                        .level = client::ReadLevel::kLinearizable});
}

void Replay::take(const client::ReadOutcome& outcome, Index from, bool has_waited) {
  if (outcome.code == Errc::kTrimmed) return pass_trimmed();
  if (outcome.code != Errc::kOk) return done_(calls_.explain(group_, outcome.code));
  if (outcome.commit_index < after_.index) return done_(lost());
  const Index next = outcome.entries.empty() ? from : outcome.entries.back().next();
  Batch batch = copy_entries(outcome.entries, {group_, next});
  if (!batch.entries.empty()) {
    if (continues(batch)) return done_(std::move(batch));
    // The entries of the cluster that this call has skipped may have been replaced meanwhile.
    if (has_waited && from != start_) return read(start_, /*may_wait=*/false);
    return verify(std::move(batch));
  }
  if (next <= outcome.commit_index) return read(next, /*may_wait=*/false);
  if (calls_.now_ms() >= deadline_ms_ || is_closing_) return verify(std::move(batch));
  read(std::min(next, outcome.commit_index.next()), /*may_wait=*/true);
}

/// A writer's record enters a log only behind its predecessor, which proves the checkpoint.
bool Replay::continues(const Batch& batch) const {
  return after_.sequence != Sequence{} && batch.entries.front().sequence == after_.sequence.next();
}

/// A trim may have deleted only entries of the cluster behind the checkpoint.
void Replay::pass_trimmed() {
  auto take = [this, self = shared_from_this()](const Probe& found) {
    if (found.code != Errc::kOk) return done_(calls_.explain(group_, found.code));
    if (is_trimmed_and_lost(after_, found)) return done_(lost());
    if (found.deleted_data > after_.index) {
      return done_(refusal(Errc::kTrimmed, calls_.name_of(group_) + ": records after index " +
                                               std::to_string(after_.index.value()) +
                                               " are deleted; the log begins at " +
                                               std::to_string(found.first.value())));
    }
    start_ = std::max(start_, found.first);
    read(start_, /*may_wait=*/true);
  };
  probe(calls_, group_, std::max(after_.index, Index(1)), std::move(take));
}

/// It comes after the read. So a log that was replaced before the read is found out.
void Replay::verify(Batch batch) {
  if (after_.index == Index{}) return done_(std::move(batch));
  auto take = [this, self = shared_from_this(),
               kept = std::move(batch)](const Probe& found) mutable {
    if (found.code != Errc::kOk) return done_(calls_.explain(group_, found.code));
    const bool is_gone = after_.index < found.first
                             ? is_trimmed_and_lost(after_, found)
                             : !found.kept || !names_end_of(after_, *found.kept);
    if (is_gone) return done_(lost());
    done_(std::move(kept));
  };
  probe(calls_, group_, after_.index, std::move(take));
}

std::unexpected<Error> Replay::lost() const {
  return refusal(Errc::kConflict,
                 calls_.name_of(group_) + " does not have the checkpoint's record at index " +
                     std::to_string(after_.index.value()) +
                     ": the log was restored or recovered, or the checkpoint is of another log");
}

}  // namespace sluice::session
