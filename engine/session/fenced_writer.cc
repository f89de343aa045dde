#include "engine/session/fenced_writer.h"

#include <algorithm>
#include <utility>

#include "engine/session/reserved_epoch.h"
#include "wire/writers.h"

namespace sluice::session {

using client::AppendOutcome;
using client::Written;

/// The first try guesses that the log has no writer. Its refusal names the newest epoch, which
/// costs less than a question that a majority has to confirm.
void FencedWriter::open(Done<Index> done) {
  ++questions_;
  try_to_open(kNoEpoch, calls_.now_ms() + calls_.timeout_ms(), std::move(done));
}

/// Each try has a token of its own, so one that lands late makes nobody the writer.
void FencedWriter::try_to_open(ProducerEpoch newest, std::uint64_t deadline_ms, Done<Index> done) {
  epoch_ = successor_of(newest);
  acknowledged_ = next_ = writer_token(calls_.io().random());
  auto take = [this, self = shared_from_this(), newest, deadline_ms,
               reply = std::move(done)](const AppendOutcome& outcome) mutable {
    const bool is_open = outcome.status == client::Status::kOk;
    if (!is_open && is_worth_another_try(outcome) && calls_.now_ms() < deadline_ms) {
      const ProducerEpoch named(static_cast<std::uint16_t>(outcome.expected.value()));
      return try_to_open(outcome.code == Errc::kFenced ? named : newest, deadline_ms,
                         std::move(reply));
    }
    --questions_;
    if (!is_open) return reply(explain_epoch(calls_, group_, outcome, "writers"));
    reply(outcome.index.next());
  };
  begin_successor(calls_, group_, kWriterProducer, newest, next_, deadline_ms, std::move(take));
}

void FencedWriter::append(std::span<const std::byte> data, std::uint32_t records,
                          Done<Written> done) {
  if (failure_) return done(std::unexpected(stopped()));
  const auto tag =
      Calls::tag<AppendOutcome>([self = shared_from_this(), number = sent()](
                                    const AppendOutcome& outcome) { self->take(number, outcome); });
  const client::AppendOptions options{.group = group_,
                                      .producer = kWriterProducer,
                                      .sequence = next_,
                                      .timeout_ms = calls_.timeout_ms(),
                                      .epoch = epoch_};
  next_ = next_ + open_.emplace_back(Pending{std::move(done), std::max(records, 1u)}).count;
  if (records == 0) return calls_.client().append(tag, options, data);
  calls_.client().append_atomic(tag, options, data, records);
}

void FencedWriter::take(std::uint64_t number, const AppendOutcome& outcome) {
  if (number < finished_) return;
  open_[number - finished_].outcome = outcome;
  while (!open_.empty() && open_.front().outcome) {
    const AppendOutcome answer = *open_.front().outcome;
    if (answer.status != client::Status::kOk || answer.index == Index(0))
      return fail_all(explain(answer));
    Pending oldest = finish_oldest();
    acknowledged_ = acknowledged_ + oldest.count;
    const Index last = answer.index + (oldest.count - 1);
    oldest.done(Written{answer.index, last, {last, answer.term, acknowledged_.prev()}});
  }
}

FencedWriter::Pending FencedWriter::finish_oldest() {
  Pending oldest = std::move(open_.front());
  open_.pop_front();
  ++finished_;
  return oldest;
}

/// The later records can be in the log only if the oldest one is.
void FencedWriter::fail_all(const Error& why) {
  failure_ = why;
  finish_oldest().done(std::unexpected(why));
  Error later = stopped();
  later.unknown = why.unknown;
  while (!open_.empty()) finish_oldest().done(std::unexpected(later));
}

void FencedWriter::check_owner(Done<void> done) {
  if (failure_) return done(std::unexpected(stopped()));
  auto take = [this, self = shared_from_this(), least = acknowledged_,
               reply = std::move(done)](const client::LogEndOutcome& end) mutable {
    --questions_;
    if (end.code != Errc::kOk) return reply(calls_.explain(group_, end.code));
    // Another writer can have the same epoch, but not these sequences.
    const auto& owner = end.producer;
    if (owner && owner->epoch == epoch_ && owner->next >= least && owner->next <= next_)
      return reply({});
    reply(std::unexpected(stop(fenced())));
  };
  ++questions_;
  calls_.client().log_end(Calls::tag<client::LogEndOutcome>(std::move(take)),
                          {group_, kWriterProducer, /*with_epochs=*/true, calls_.timeout_ms()});
}

Error FencedWriter::stop(const Error& why) {
  if (failure_) return stopped();
  failure_ = why;
  return why;
}

Error FencedWriter::explain(const AppendOutcome& outcome) const {
  if (outcome.status == client::Status::kOk) {
    return {Errc::kSequenceTooOld,
            calls_.name_of(group_) + ": the record is in the log, but its index is forgotten",
            /*unknown=*/true};
  }
  const bool unknown = outcome.status == client::Status::kUnknown;
  // The record before this one has succeeded, so a gap means that the log has lost it.
  if (outcome.code != Errc::kFenced && outcome.code != Errc::kUnknownProducer &&
      outcome.code != Errc::kSequenceGap)
    return calls_.explain(group_, outcome.code, unknown).error();
  Error error = fenced();
  error.unknown = unknown;
  return error;
}

Error FencedWriter::fenced() const {
  return {Errc::kFenced,
          calls_.name_of(group_) +
              ": another writer has taken over, or the log was restored or recovered"};
}

/// Its code is never a temporary one, because a repeated call cannot succeed.
Error FencedWriter::stopped() const {
  return {failure_->code == Errc::kFenced ? Errc::kFenced : Errc::kShuttingDown,
          "the writer has stopped, so open a new one: " + failure_->message};
}

}  // namespace sluice::session
