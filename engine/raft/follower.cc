// Following: AppendEntries (Raft §5.3, Figure 2) and its answers.
#include <algorithm>

#include "engine/raft/raft.h"
#include "wire/check.h"

namespace sluice::raft {

namespace {

/// What any correct leader's request looks like. The caller has checked that the batches follow
/// each other; a frame that contradicts itself is ignored, not believed and not a reason to crash.
bool well_formed(const AppendRequest& request, std::span<const BatchInfo> batches) {
  if (request.term == Term{} || request.prev_term > request.term) return false;
  Index next = request.prev_index.next();
  Term term = request.prev_term;
  for (const BatchInfo& batch : batches) {
    const bool fits = batch.entry_count > 0 && batch.first_index == next && next > Index{} &&
                      batch.term >= term && batch.term <= request.term;
    if (!fits || batch.last_index() < next) return false;
    next = batch.last_index().next();
    term = batch.term;
  }
  return true;
}

}  // namespace

AppendDecision Raft::step(NodeId from, const AppendRequest& request,
                          std::span<const BatchInfo> batches) {
  if (!is_other(from) || !plausible(request.term) || !well_formed(request, batches)) return {};
  if (request.term < hard_state_.term) {
    refuse_stale_leader(from, request);
    return {};
  }
  follow(from, request.term);
  if (!matches(request)) {
    answer_rejected(request.prev_index, request.prev_term);
    return {};
  }
  return take_batches(request, batches);
}

bool Raft::step(NodeId from, const LogStart& start) {
  const AppendRequest request{.term = start.term,
                              .prev_index = start.prev_index,
                              .prev_term = start.prev_term,
                              .commit_index = start.prev_index};
  if (!is_other(from) || !plausible(start.term) || !well_formed(request, {})) return false;
  // Nothing stands before the first entry, and no log gets that long.
  constexpr Index kIndexMax{std::uint64_t{1} << 62};
  if (start.prev_index == Index{} || start.prev_index > kIndexMax) return false;
  if (start.term < hard_state_.term) {
    refuse_stale_leader(from, request);
    return false;
  }
  follow(from, start.term);
  if (matches(request)) {
    // Everything up to there is committed, here too now; what stands behind it stays.
    (void)take_batches(request, {});
    return false;
  }
  if (unsettled_from_) return false;  // as in take_batches()
  begin_log_behind(start.prev_index, start.prev_term);
  configurations_ = {
      {start.prev_index, start.configuration != nullptr
                             ? *start.configuration
                             : Configuration{.voters = options_.voters, .wish = options_.wish}}};
  use_newest_configuration();
  return true;
}

void Raft::hear(NodeId from, const AppendRequest& request) {
  if (!is_other(from) || !plausible(request.term) || !well_formed(request, {})) return;
  if (request.term < hard_state_.term) return refuse_stale_leader(from, request);
  follow(from, request.term);
}

void Raft::follow(NodeId leader, Term term) {
  if (term > hard_state_.term) become_follower(term);
  // S2: whoever goes on here serves two histories.
  SLUICE_CHECK((term_leader_ == kNoNode || term_leader_ == leader) &&
               "two leaders in one term (S2)");
  role_ = Role::kFollower;
  // Drawn anew, for a node that stays away from the office (step_down()) need not do so beside a
  // leader.
  if (leader_ != leader) {
    hurry_ticks_ = 0;
    reset_election_timer();
    on_leader_known();
  }
  leader_ = term_leader_ = leader;
  leaderless_terms_ = 0;
  transfer_.stop_waiting();
  rest_.end();
  votes_ = 0;
  election_elapsed_ = 0;
  ticks_since_leader_ = 0;
  patience_with_leader_.renew();
}

/// The consistency check (Raft §5.3): by the Log Matching property, equal term at prev_index means
/// equal logs up to there. Up to the commit index every leader's log is the same anyway (Leader
/// Completeness, §5.4.3), also where this node has trimmed it away.
bool Raft::matches(const AppendRequest& request) const {
  if (log_.has(request.prev_index, request.prev_term)) return true;
  if (request.prev_index > commit_index_) return false;
  SLUICE_CHECK(!log_.term_at(request.prev_index) && "a leader contradicts a committed entry");
  return true;
}

/// Batches are immutable, so the last entry stands for the whole.
bool Raft::has(const BatchInfo& batch) const {
  if (log_.has(batch.last_index(), batch.term)) return true;
  if (batch.last_index() > commit_index_) return false;
  SLUICE_CHECK(!log_.term_at(batch.last_index()) && "a leader contradicts a committed entry");
  return true;
}

AppendDecision Raft::take_batches(const AppendRequest& request,
                                  std::span<const BatchInfo> batches) {
  AppendDecision decision{.accepted = true};
  while (decision.first_new < batches.size() && has(batches[decision.first_new])) {
    ++decision.first_new;
  }
  const auto fresh = batches.subspan(decision.first_new);
  if (!fresh.empty() && fresh.front().first_index <= log_.last_index()) {
    // A second overwriting has to wait for the first to reach the disk; the leader asks again with
    // its next heartbeat. See truncate_from().
    if (unsettled_from_) {
      decision.accepted = false;
      return decision;
    }
    decision.truncate_from = fresh.front().first_index;
    truncate_from(*decision.truncate_from);
  }
  for (const BatchInfo& batch : fresh) {
    SLUICE_CHECK(batch.first_index == log_.last_index().next());
    log_.append(batch.term, batch.entry_count);
    uncommitted_.add(log_.last_index(), batch.size_bytes);
    if (batch.configuration != nullptr) {
      append_configuration(batch.last_index(), *batch.configuration);
    }
  }

  const Index verified = batches.empty() ? request.prev_index : batches.back().last_index();
  verified_index_ = std::max(verified_index_, verified);
  // S8: the leader's commit index may lie beyond what was compared with its log.
  const Index commit_index = std::min(request.commit_index, verified_index_);
  if (commit_index > commit_index_) commit_to(commit_index);

  if (unproven_) note_proof(request);

  // What is new is answered when it is durable. A heartbeat is answered at once, with what is
  // durable so far: the leader sees that this node lives.
  const bool nothing_to_wait_for = batches.empty() || verified <= intact_index();
  if (nothing_to_wait_for || acknowledged_index() > answered_index_) answer_accepted();
  return decision;
}

/// A log that may have lost entries holds all of them again when it reaches a commit index that the
/// leader named since this node started, if the leader had committed an entry of its own term by
/// then: its commit index is above everything that was committed before, with this node's help or
/// not. What this node acknowledged to it on an earlier connection does not count any more
/// (Progress::counted_index()).
void Raft::note_proof(const AppendRequest& request) {
  if (proof_index_ == Index{} && log_.has(request.commit_index, request.term)) {
    proof_index_ = request.commit_index;
  }
  end_proof();
}

void Raft::end_proof() {
  const Index held = role_ == Role::kLeader ? commit_index_ : acknowledged_index();
  const bool known =
      role_ == Role::kLeader ? log_.has(commit_index_, hard_state_.term) : proof_index_ != Index{};
  if (known && held >= proof_index_) unproven_ = false;
}

/// Drops the conflicting suffix (Raft §5.3, S5).
///
/// If some of it is still on its way to the disk, its completions are yet to come. on_durable()
/// tells them by their term from what stands there now: the logs differ at `from`, so by Log
/// Matching no entry from there on has both index and term in common with a dropped one. With a
/// third history on top that argument would fail (the third may equal the first, and the completion
/// of the first write would be taken for that of the third, while the disk still ends with the
/// second: S6). Hence unsettled_from_: until something at or behind `from` is durable nothing is
/// truncated again.
void Raft::truncate_from(Index from) {
  SLUICE_CHECK(from > commit_index_ && "a leader contradicts a committed entry");
  SLUICE_CHECK(from > verified_index_);
  if (log_.last_index() > durable_index_) unsettled_from_ = from;
  const bool ends_need_of_disk = disk_needed_until_ >= from;
  log_.truncate_from(from);
  truncate_configurations(from);
  if (ends_need_of_disk && disk_needed_until_ != kForever) disk_needed_until_ = from;
  uncommitted_.truncate_from(from);
  durable_index_ = std::min(durable_index_, from.prev());
  if (before_hole_ >= from.prev()) before_hole_ = kNoHole;
}

/// Nothing counts as durable here until the new beginning is. After a crash before that the old log
/// is there again, with every entry that was acknowledged.
///
/// Completions of dropped entries are told from later ones as in truncate_from(): this log differed
/// from the leader's at `prev_index`, so behind it no entry of both has the same index and term.
void Raft::begin_log_behind(Index prev_index, Term prev_term) {
  SLUICE_CHECK(prev_index > commit_index_);
  if (log_.last_index() > durable_index_) unsettled_from_ = prev_index;
  uncommitted_.commit(log_.last_index());
  log_ = LogView(prev_index, prev_term);
  commit_index_ = verified_index_ = prev_index;
  durable_index_ = answered_index_ = Index{};
  disk_needed_until_ = prev_index;
  before_hole_ = kNoHole;
  pending_answer_.reset();  // it is about the old log
  fruitless_terms_ = 0;
}

/// What may be acknowledged to the leader: durable, and known to be equal to its log.
Index Raft::acknowledged_index() const { return std::min(intact_index(), verified_index_); }

void Raft::answer_accepted() {
  answered_index_ = acknowledged_index();
  pending_answer_ = {leader_, {.term = hard_state_.term, .match_index = answered_index_}};
  emit_pending_answers();
}

/// The hint (Raft §5.3, end): the largest index at which this log may still equal the leader's.
/// Where its term is above prev_term it cannot, terms never fall along a log.
void Raft::answer_rejected(Index rejected_index, Term prev_term) {
  const Index hint_index = log_.last_index_with_term_at_most(rejected_index, prev_term);
  pending_answer_ = {leader_,
                     {.term = hard_state_.term,
                      .rejected = true,
                      .rejected_index = rejected_index,
                      .hint_index = hint_index,
                      .hint_term = log_.known_term(hint_index)}};
  emit_pending_answers();
}

/// Raft §5.1: a leader of the past learns the new term from the refusal. Without an answer two
/// nodes could deadlock, one with a term that the others will not take over (S22).
void Raft::refuse_stale_leader(NodeId from, const AppendRequest& request) {
  pending_refusal_ = {
      from, {.term = hard_state_.term, .rejected = true, .rejected_index = request.prev_index}};
  emit_pending_answers();
}

/// Answers name a term, so they wait until this node cannot forget it any more. One slot is
/// enough: positions are cumulative, the newest says all.
void Raft::emit_pending_answers() {
  if (durable_hard_state_.term < hard_state_.term) return;
  if (pending_refusal_) {
    outbox_.append_replies.push_back({pending_refusal_->to, pending_refusal_->reply});
    pending_refusal_.reset();
  }
  if (!pending_answer_) return;
  Outbox::AppendAnswer answer{pending_answer_->to, pending_answer_->reply};
  pending_answer_.reset();
  auto& replies = outbox_.append_replies;
  const bool replaces_last = !answer.reply.rejected && !replies.empty() &&
                             replies.back().to == answer.to && !replies.back().reply.rejected &&
                             replies.back().reply.term == answer.reply.term;
  if (replaces_last) {
    replies.back() = answer;
  } else {
    replies.push_back(answer);
  }
}

}  // namespace sluice::raft
