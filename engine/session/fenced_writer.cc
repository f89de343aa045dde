#include "engine/session/fenced_writer.h"

#include <algorithm>
#include <utility>

#include "engine/admin/reserved_epoch.h"
#include "wire/writers.h"

namespace sluice::session {

using client::AppendOutcome;
using client::Written;

/// The first try guesses that the log has no writer. Its refusal names the newest epoch, which
/// costs less than a question that a majority has to confirm.
Task<Outcome<Index>> FencedWriter::open() {
  SLUICE_CHECK(epoch_ == kNoEpoch);
  admin::Succession succession(cluster_, group_, kWriterProducer);
  ProducerEpoch newest = kNoEpoch;
  do {
    // Each try has a token of its own, so one that lands late makes nobody the writer.
    acknowledged_ = next_ = writer_token(cluster_.io().random());
    const bool has_begun = co_await succession.begin(newest, next_);
    const AppendOutcome& outcome = succession.outcome();
    if (has_begun) {
      epoch_ = successor_of(newest);
      co_return outcome.index.next();
    }
    if (outcome.code == Errc::kFenced)
      newest = ProducerEpoch(static_cast<std::uint16_t>(outcome.expected.value()));
  } while (succession.is_worth_another_try());
  co_return succession.failure();
}

void FencedWriter::append(std::span<const std::byte> data, std::uint32_t records,
                          Done<Written> done) {
  SLUICE_CHECK(epoch_ != kNoEpoch);
  if (failure_) return done(std::unexpected(stopped()));
  const auto tag =
      tag_of<AppendOutcome>([self = shared_from_this(), number = sent()](
                                const AppendOutcome& outcome) { self->take(number, outcome); });
  const client::AppendOptions options{.group = group_,
                                      .producer = kWriterProducer,
                                      .sequence = next_,
                                      .timeout_ms = cluster_.timeout_ms(),
                                      .epoch = epoch_};
  next_ = next_ + open_.emplace_back(Pending{std::move(done), std::max(records, 1u)}).count;
  if (records == 0) return cluster_.client().append(tag, options, data);
  cluster_.client().append_atomic(tag, options, data, records);
}

void FencedWriter::take(std::uint64_t number, const AppendOutcome& outcome) {
  if (number < finished_) return;
  SLUICE_CHECK(number < sent() && !open_[number - finished_].outcome);
  open_[number - finished_].outcome = outcome;
  while (!open_.empty() && open_.front().outcome) {
    const AppendOutcome answer = *open_.front().outcome;
    if (answer.status != client::Status::kOk || answer.index == Index(0))
      return fail_all(explain(answer));
    Pending oldest = finish_oldest();
    acknowledged_ = acknowledged_ + oldest.count;
    SLUICE_CHECK(!open_.empty() || acknowledged_ == next_);  // the log has a prefix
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

Task<Outcome<void>> FencedWriter::check_owner() {
  SLUICE_CHECK(epoch_ != kNoEpoch);
  if (failure_) co_return std::unexpected(stopped());
  const Sequence least = acknowledged_;
  const client::LogEndOptions question{group_, kWriterProducer, /*with_epochs=*/true};
  const client::LogEndOutcome end = co_await cluster_.log_end(question);
  if (end.code != Errc::kOk) co_return cluster_.failure(group_, end.code);
  // Another writer can have the same epoch, but not these sequences.
  const auto& owner = end.producer;
  if (owner && owner->epoch == epoch_ && owner->next >= least && owner->next <= next_)
    co_return Outcome<void>();
  co_return std::unexpected(stop(fenced()));
}

Error FencedWriter::stop(const Error& why) {
  if (failure_) return stopped();
  failure_ = why;
  return why;
}

Error FencedWriter::explain(const AppendOutcome& outcome) const {
  if (outcome.status == client::Status::kOk) {
    return {Errc::kSequenceTooOld,
            cluster_.name_of(group_) + ": the record is in the log, but its index is forgotten",
            /*unknown=*/true};
  }
  const bool unknown = outcome.status == client::Status::kUnknown;
  // The record before this one has succeeded, so a gap means that the log has lost it.
  if (outcome.code != Errc::kFenced && outcome.code != Errc::kUnknownProducer &&
      outcome.code != Errc::kSequenceGap)
    return cluster_.failed_change(group_, outcome.code, unknown).error();
  Error error = fenced();
  error.unknown = unknown;
  return error;
}

Error FencedWriter::fenced() const {
  return {Errc::kFenced,
          cluster_.name_of(group_) +
              ": another writer has taken over, or the log was restored or recovered"};
}

/// Its code is never a temporary one, because a repeated call cannot succeed.
Error FencedWriter::stopped() const {
  return {failure_->code == Errc::kFenced ? Errc::kFenced : Errc::kShuttingDown,
          "the writer has stopped, so open a new one: " + failure_->message};
}

}  // namespace sluice::session
