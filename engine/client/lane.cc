#include "engine/client/lane.h"

#include <algorithm>
#include <optional>

#include "engine/client/append_rules.h"
#include "engine/client/constants.h"
#include "wire/check.h"

namespace sluice::client {
namespace {

/// Passes by itself, here or on another node.
bool is_passing(Errc code) {
  return code == Errc::kOverloaded || code == Errc::kNoSpace || code == Errc::kUnreachable ||
         code == Errc::kShuttingDown || code == Errc::kNotLeader;
}

}  // namespace

Lane::Lane(const LaneKey& lane_key, GroupRoute& group_route, BatchPool& pool, Outbox& outbox)
    : key(lane_key),
      group(group_route),
      pool_(pool),
      outbox_(outbox),
      phase_(has_producer() && !has_epoch()) {}

// --- batches and their order ---------------------------------------------------------------------

[[gnu::noinline]] AppendBatch& Lane::open_batch(const Router& router, Sequence first,
                                                AppendBatch* before, std::size_t hint_bytes,
                                                std::uint64_t now_ns) {
  const BatchBuilder::Options options{.cluster = router.cluster(),
                                      .group = key.group,
                                      .producer = key.producer,
                                      .first_sequence = first,
                                      .epoch = key.epoch};
  AppendBatch& batch = pool_.open(options, hint_bytes, router.batch_bytes_max());
  batch.opened_ns = now_ns;
  batch.lane = this;
  batches_.insert_before(before, batch);
  if (next_unsent_ == before) next_unsent_ = &batch;
  return batch;
}

void Lane::drop(AppendBatch& batch) {
  remove(batch);
  pool_.release(batch);
}

void Lane::remove(AppendBatch& batch) {
  if (batch.state == AppendBatch::State::kInFlight) --inflight_batches_;
  if (next_unsent_ == &batch) next_unsent_ = Batches::after(batch);
  batches_.remove(batch);
  load_bytes_ -= batch.load_bytes;
  batch.lane = nullptr;
}

bool Lane::may_send(std::size_t batch_bytes_max, std::uint64_t now_ns) const {
  if (phase_ == Phase::kDraining || phase_ == Phase::kLeftBehind) return false;
  if (inflight_batches_ == 0) return true;
  if (phase_ == Phase::kProving) return false;
  const AppendBatch& batch = *next_unsent_;
  if (Batches::after(batch) != nullptr) return true;
  const SendPace::OpenBatch open{.size_bytes = batch.size_bytes(),
                                 .load_bytes = batch.load_bytes,
                                 .opened_ns = batch.opened_ns};
  return pace.may_leave(open, load_bytes_, inflight_batches_, split_place(batch_bytes_max), *port,
                        now_ns) ||
         SendPace::is_late(batches_.front()->sent_ns, *port, now_ns);
}

void Lane::launch(const Connection& over, const PortLoad& load, std::uint64_t now_ns) {
  SLUICE_CHECK(phase_ == Phase::kStreaming ||
               (phase_ == Phase::kProving && inflight_batches_ == 0));
  SLUICE_CHECK(connection == &over);
  AppendBatch& batch = *next_unsent_;
  batch.state = AppendBatch::State::kInFlight;
  batch.unanswered = static_cast<std::uint32_t>(batch.entries.size());
  batch.sent_ns = now_ns;
  ++inflight_batches_;
  next_unsent_ = Batches::after(batch);
  port = &load;
  pace.split.note_load(load_bytes_);
}

void Lane::hold(AppendBatch& batch) {
  SLUICE_CHECK(batch.state == AppendBatch::State::kInFlight);
  batch.state = AppendBatch::State::kHeld;
  --inflight_batches_;
}

void Lane::drain(std::uint64_t now_ns) {
  if (phase_ != Phase::kDraining) draining_since_ns_ = now_ns;
  phase_.drain();
}

bool Lane::drains_too_long(std::uint64_t limit_ns, std::uint64_t now_ns) const {
  return phase_ == Phase::kDraining && inflight_batches_ > 0 &&
         now_ns >= draining_since_ns_ + limit_ns;
}

void Lane::rewind() {
  SLUICE_CHECK(inflight_batches_ == 0 && !placed());
  for (AppendBatch* batch = batches_.front(); batch; batch = Batches::after(*batch)) {
    batch->state = AppendBatch::State::kUnsent;
    for (PendingEntry& entry : batch->entries) entry.answered = false;
  }
  next_unsent_ = batches_.front();
  connection = nullptr;
  phase_.rewind();
}

void Lane::rest() {
  SLUICE_CHECK(batches_.empty() && load_bytes_ == 0 && !placed());
  connection = nullptr;
  retry_at_ns = 0;
  phase_.rest();
}

std::unique_ptr<Lane> Lane::leave_behind() {
  auto behind = std::make_unique<Lane>(key, group, pool_, outbox_);
  behind->phase_ = LanePhase::left_behind();
  behind->connection = connection;
  behind->port = port;
  for (AppendBatch* batch = batches_.front(); batch;) {
    AppendBatch* const following = Batches::after(*batch);
    if (batch->state == AppendBatch::State::kInFlight) {
      remove(*batch);
      batch->lane = behind.get();
      behind->batches_.push_back(*batch);
      behind->load_bytes_ += batch->load_bytes;
      behind->unreported_ += batch->unreported;
      unreported_ -= batch->unreported;
      ++behind->inflight_batches_;
    }
    batch = following;
  }
  return behind;
}

// --- answers -------------------------------------------------------------------------------------

Lane::Verdict Lane::take_answer(AppendBatch& batch, std::size_t first, std::size_t count,
                                AppendOutcome answer) {
  const Verdict verdict = judge(batch, first, answer);
  if (verdict == Verdict::kDone) {
    for (std::size_t i = first; i < first + count; ++i) {
      batch.unanswered -= batch.entries[i].answered ? 0u : 1u;
      batch.entries[i].answered = true;
    }
    take_landed(batch, first, count, answer);
    phase_.acknowledge();
    return verdict;
  }
  for (std::size_t i = 0; i < count; ++i) {
    PendingEntry& entry = batch.entries[first + i];
    if (entry.answered) continue;
    entry.answered = true;
    --batch.unanswered;
    settle(batch, entry, verdict, answer);
  }
  if (verdict == Verdict::kFinal || verdict == Verdict::kFinalUnknown) {
    phase_.doubt();
    const bool leaves_gap = verdict == Verdict::kFinal && answer.code != Errc::kSequenceGap;
    if (has_producer() && leaves_gap) forgo(batch.sequence_of(first));
  }
  return verdict;
}

/// `entry` is the first of the entries that the answer is about.
Lane::Verdict Lane::judge(const AppendBatch& batch, std::size_t entry,
                          const AppendOutcome& answer) const {
  const Errc code = answer.code;
  if (code == Errc::kOk) return Verdict::kDone;
  const bool certain = is_refused(code) || code == Errc::kNotLeader;
  if (code == Errc::kSequenceTooOld) return Verdict::kFinalUnknown;  // nobody will ever know
  if (directed()) return certain ? Verdict::kFinal : Verdict::kFinalUnknown;
  if (!certain) return has_producer() ? Verdict::kAgainUnknown : Verdict::kFinalUnknown;
  // It would come after what followed it and went on without it.
  if (phase_ == Phase::kLeftBehind) return Verdict::kFinal;
  if (is_passing(code)) return Verdict::kAgain;
  if (code != Errc::kSequenceGap) return Verdict::kFinal;
  // A gap behind something that is still to come closes by itself; else it is the caller's.
  return fills_gap(batch, entry, answer.expected) ? Verdict::kAgain : Verdict::kFinal;
}

/// Does the lane have, before this entry, one that may still take the sequence `expected`? What
/// waits for an answer below that is in the log, and what was refused for good comes no more.
bool Lane::fills_gap(const AppendBatch& batch, std::size_t entry, Sequence expected) const {
  for (const AppendBatch* before = batches_.front(); before; before = Batches::after(*before)) {
    const std::size_t end = before == &batch ? entry : before->entries.size();
    for (std::size_t i = end; i > 0 && before->sequence_of(i - 1) >= expected; --i) {
      if (!before->entries[i - 1].resolved) return true;
    }
    if (before == &batch) break;
  }
  return false;
}

void Lane::settle(AppendBatch& batch, PendingEntry& entry, Verdict verdict,
                  const AppendOutcome& outcome) {
  if (entry.resolved) return;
  switch (verdict) {
    case Verdict::kDone:
      SLUICE_CHECK(false);  // take_landed()
    case Verdict::kFinal:
      if (!entry.reported) {
        AppendOutcome refused = outcome;
        refused.status = Status::kRefused;
        if (outcome.code == Errc::kNotLeader) {
          if (directed()) refused.status = Status::kNotLeader;
          if (!directed()) refused.code = Errc::kUnreachable;
        }
        report(batch, entry, refused);
      }
      batch.resolve(entry);
      return;
    case Verdict::kFinalUnknown:
      entry.ever_unknown = true;
      if (!entry.reported) report(batch, entry, outcome);
      batch.resolve(entry);
      return;
    case Verdict::kAgainUnknown:
      entry.ever_unknown = true;
      return;
    case Verdict::kAgain:
      if (outcome.code != Errc::kSequenceGap) entry.code = outcome.code;
      return;
  }
}

/// Gives the caller the outcome. What was unknown once is never called refused: an earlier
/// transmission may still enter a log.
void Lane::report(AppendBatch& batch, PendingEntry& entry, const AppendOutcome& outcome) {
  SLUICE_CHECK(!entry.reported);
  entry.reported = true;
  --batch.unreported;
  --unreported_;
  if (!entry.ever_unknown || outcome.status == Status::kOk) {
    return outbox_.report(entry.tag, outcome);
  }
  AppendOutcome unknown = outcome;
  unknown.status = Status::kUnknown;
  outbox_.report(entry.tag, unknown);
}

[[gnu::flatten]] void Lane::take_landed(AppendBatch& batch, std::size_t first, std::size_t count,
                                        AppendOutcome answer) {
  const Index first_index = answer.index;
  const bool duplicate = answer.duplicate;
  answer.status = Status::kOk;
  for (std::size_t i = 0; i < count; ++i) {
    PendingEntry& entry = batch.entries[first + i];
    if (entry.resolved) continue;
    if (!entry.reported) {
      answer.index = index_of_entry(first_index, i);
      // Sent before without an answer: then it is this entry that is in the log.
      answer.duplicate = duplicate && !entry.ever_unknown;
      report(batch, entry, answer);
    }
    batch.resolve(entry);
  }
}

void Lane::take_loss(AppendBatch& batch) {
  const bool again = has_producer() && !directed();
  const Verdict verdict = again ? Verdict::kAgainUnknown : Verdict::kFinalUnknown;
  for (PendingEntry& entry : batch.entries) {
    if (!entry.answered) settle(batch, entry, verdict, {.code = Errc::kConnectionLost});
  }
}

void Lane::take_dismissal(AppendBatch& batch) {
  const auto open = std::ranges::find_if(batch.entries, [](const auto& e) { return !e.answered; });
  const auto first = static_cast<std::size_t>(open - batch.entries.begin());
  (void)take_answer(batch, first, batch.entries.size() - first, {.code = Errc::kShuttingDown});
}

void Lane::take_silence(AppendBatch& batch) {
  for (PendingEntry& entry : batch.entries) entry.ever_unknown |= !entry.answered;
}

// --- refusals ------------------------------------------------------------------------------------

/// Precondition: there is a gap.
bool Lane::is_behind_known_gap(Sequence sequence) {
  const bool known = outbox_.handed_out() >= gap_.known_at;
  if (known || sequence == gap_.sequence) gap_ = {};
  return gap_.sequence != Sequence{} && sequence > gap_.sequence;
}

/// Precondition: the outcome of the entry is in the outbox.
void Lane::note_gap(Sequence missing) {
  const bool older = gap_.sequence != Sequence{} && outbox_.handed_out() < gap_.known_at;
  gap_ = {.sequence = older ? std::min(gap_.sequence, missing) : missing,
          .known_at = outbox_.added()};
}

void Lane::refuse_new(std::uint64_t tag, Sequence sequence, Errc code) {
  AppendOutcome outcome{.status = Status::kRefused, .code = code};
  if (code == Errc::kSequenceGap) outcome.expected = gap_.sequence;
  outbox_.add(tag, outcome);
  note_gap(sequence);
}

void Lane::refuse(AppendBatch& batch, PendingEntry& entry, AppendOutcome outcome) {
  outcome.status = Status::kRefused;
  if (!entry.reported) report(batch, entry, outcome);
  batch.resolve(entry);
}

void Lane::refuse_unsent(Errc code) {
  std::optional<Sequence> first;
  for (AppendBatch* batch = next_unsent_; batch; batch = Batches::after(*batch)) {
    for (std::size_t i = 0; i < batch->entries.size(); ++i) {
      PendingEntry& entry = batch->entries[i];
      if (!entry.resolved && !first) first = batch->sequence_of(i);
      refuse(*batch, entry, {.code = code});
    }
  }
  if (has_producer() && first) note_gap(*first);
}

void Lane::forgo(Sequence sequence) {
  note_gap(sequence);
  for (AppendBatch* batch = batches_.front(); batch; batch = Batches::after(*batch)) {
    if (batch->state == AppendBatch::State::kInFlight) continue;
    for (std::size_t i = 0; i < batch->entries.size(); ++i) {
      PendingEntry& entry = batch->entries[i];
      if (entry.resolved || batch->sequence_of(i) <= sequence) continue;
      refuse(*batch, entry, {.code = Errc::kSequenceGap, .expected = sequence});
    }
  }
}

void Lane::report_all() {
  for (AppendBatch* batch = batches_.front(); batch; batch = Batches::after(*batch)) {
    for (PendingEntry& entry : batch->entries) {
      if (entry.reported) continue;
      const bool sent = batch->state == AppendBatch::State::kInFlight && !entry.answered;
      entry.ever_unknown |= sent;
      report(*batch, entry,
             {.status = Status::kRefused,
              .code = entry.ever_unknown ? Errc::kConnectionLost : Errc::kShuttingDown});
    }
  }
}

// --- time-outs -----------------------------------------------------------------------------------

bool Lane::expire(std::uint64_t now_ns, std::vector<Connection*>& suspects) {
  bool any = false;
  std::optional<Sequence> refused;  // the first
  for (AppendBatch* batch = batches_.front(); batch; batch = Batches::after(*batch)) {
    if (batch->unreported == 0) continue;
    const std::uint64_t moving_ns = this->moving_ns(*batch);
    if (now_ns < batch->deadline_min_ns + moving_ns) continue;
    std::uint64_t deadline_min_ns = ~std::uint64_t{0};
    for (std::size_t i = 0; i < batch->entries.size(); ++i) {
      PendingEntry& entry = batch->entries[i];
      if (entry.reported) continue;
      if (now_ns < entry.deadline_ns + moving_ns) {
        deadline_min_ns = std::min(deadline_min_ns, entry.deadline_ns);
        continue;
      }
      any = true;
      if (batch->state == AppendBatch::State::kInFlight && !entry.answered) {
        entry.ever_unknown = true;
        suspect(now_ns, entry.timeout_ms, suspects);
      }
      if (entry.ever_unknown) {
        expire_unknown(*batch, entry);
      } else {
        expire_refused(*batch, entry);
        if (!refused) refused = batch->sequence_of(i);
      }
    }
    batch->deadline_min_ns = deadline_min_ns;
  }
  if (has_producer() && refused) {
    // After a gap the caller would append the later entries again, to no avail.
    if (awaits_floor) refuse_unsent(Errc::kVersionInactive);
    forgo(*refused);
  }
  return any;
}

/// The time in which the bytes of a batch moved does not count for its entries' time-outs (S128).
std::uint64_t Lane::moving_ns(const AppendBatch& batch) const {
  if (batch.state != AppendBatch::State::kInFlight) return 0;
  const std::uint64_t until_ns = batch.sends > 0 ? connection->moved_ns() : batch.left_ns;
  return until_ns - std::min(until_ns, batch.sent_ns);
}

/// An entry has waited for an answer in vain. The connection is suspected if nothing at all was
/// heard on it for as long.
void Lane::suspect(std::uint64_t now_ns, std::uint32_t timeout_ms,
                   std::vector<Connection*>& suspects) const {
  const std::uint64_t silence_ns = now_ns - connection->quiet_since_ns();
  if (silence_ns >= std::max(timeout_ms * kMillisecond, kSilenceMinNs) &&
      std::ranges::find(suspects, connection) == suspects.end()) {
    suspects.push_back(connection);
  }
}

void Lane::expire_unknown(AppendBatch& batch, PendingEntry& entry) {
  phase_.doubt();
  report(batch, entry, {.status = Status::kUnknown, .code = Errc::kTimeout});
  // With a producer it keeps its place, so that what follows it finds no gap.
  if (!has_producer() || directed()) batch.resolve(entry);
}

/// Ends an entry that was never sent, or was refused each time.
void Lane::expire_refused(AppendBatch& batch, PendingEntry& entry) {
  AppendOutcome outcome{.code = entry.code};
  if (entry.code == Errc::kNotLeader) {
    // The leader may be known, but it is not in the list or cannot be reached.
    outcome.code = Errc::kUnreachable;
    outcome.leader = group.named;
  } else if (entry.code == Errc::kNoSpace) {
    outcome.full_node = group.full;
  } else if (entry.code == Errc::kOk && awaits_floor) {
    outcome.code = Errc::kVersionInactive;
  } else if (entry.code == Errc::kOk) {
    outcome.code = connection ? Errc::kOverloaded : Errc::kUnreachable;
  }
  refuse(batch, entry, outcome);
}

}  // namespace sluice::client
