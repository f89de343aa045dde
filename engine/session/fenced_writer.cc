#include "engine/session/fenced_writer.h"

#include <algorithm>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/admin/reserved_epoch.h"
#include "wire/prefetch.h"
#include "wire/writers.h"

namespace sluice::session {

using client::AppendOutcome;
using client::Written;

constexpr std::size_t kPrefetchRecords = 4;

/// The first try guesses that the log has no writer. Its refusal names the newest epoch, which
/// costs less than a question that a majority has to confirm.
Task<Outcome<Index>> FencedWriter::open() {
  SLUICE_CHECK(epoch_ == kNoEpoch);
  admin::Succession succession(cluster_, group_, kWriterProducer);
  ProducerEpoch newest = kNoEpoch;
  do {
    // Each try has an opening of its own, so one that lands late makes nobody the writer.
    const Sequence opening = writer_token(cluster_.io().random());
    const bool has_begun = co_await succession.begin(newest, opening);
    const AppendOutcome& outcome = succession.outcome();
    if (has_begun) {
      adopt(successor_of(newest), opening);
      co_return outcome.index.next();
    }
    if (outcome.code == Errc::kFenced)
      newest = ProducerEpoch(static_cast<std::uint16_t>(outcome.expected.value()));
  } while (succession.is_worth_another_try());
  if (succession.outcome().code == Errc::kConflict)
    co_return refusal(Errc::kConflict,
                      cluster_.name_of(group_) + " has an owner with a lease: acquire it instead");
  co_return succession.failure();
}

void FencedWriter::adopt(ProducerEpoch epoch, Sequence opening) {
  epoch_ = epoch;
  opening_ = acknowledged_ = next_ = opening;
}

void FencedWriter::append(Append& record) {
  SLUICE_CHECK(epoch_ != kNoEpoch);
  if (failure_) return record.fail(stopped());
  if (open_.empty()) self_ = shared_from_this();
  const std::uint64_t tag = open_.emplace_back(*this, record).tag();
  ++sent_;
  const client::AppendOptions options{.group = group_,
                                      .producer = kWriterProducer,
                                      .sequence = next_,
                                      .timeout_ms = cluster_.timeout_ms(),
                                      .epoch = epoch_};
  next_ = next_ + std::max(record.records, 1u);
  if (record.records == 0) return cluster_.client().append(tag, options, record.bytes());
  cluster_.client().append_atomic(tag, options, record.bytes(), record.records);
}

void FencedWriter::Pending::take(const AppendOutcome& outcome) {
  SLUICE_CHECK(!is_answered);
  is_answered = true;
  index = outcome.index;
  term = outcome.term;
  code = outcome.code;
  status = outcome.status;
  writer.take_answers();
}

void FencedWriter::take_answers() {
  for (; !open_.empty() && open_.front().is_answered; open_.pop_front()) {
    Pending& oldest = open_.front();
    if (open_.size() > kPrefetchRecords && open_[kPrefetchRecords].append != nullptr)
      prefetch_object(*open_[kPrefetchRecords].append);
    if (oldest.append == nullptr) continue;
    if (oldest.status != client::Status::kOk || oldest.index == Index(0)) {
      fail_all(explain(oldest));
      continue;
    }
    Append& record = finish(oldest);
    const std::uint32_t count = std::max(record.records, 1u);
    acknowledged_ = acknowledged_ + count;
    SLUICE_CHECK(!idle() || acknowledged_ == next_);  // the log has a prefix
    const Index last = oldest.index + (count - 1);
    record.succeed(Written{oldest.index, last, {last, oldest.term, acknowledged_.prev()}});
  }
  if (open_.empty()) std::exchange(self_, nullptr).reset();  // this may destroy the writer
}

Append& FencedWriter::finish(Pending& record) {
  ++finished_;
  return *std::exchange(record.append, nullptr);
}

/// The later records can be in the log only if the oldest one is.
void FencedWriter::fail_all(const Error& why) {
  failure_ = why;
  Error later = stopped();
  later.unknown = why.unknown;
  for (Pending& each : open_) finish(each).fail(&each == &open_.front() ? why : later);
}

/// A writer that another error has stopped learns here if somebody has replaced it.
Task<Outcome<void>> FencedWriter::check_owner() {
  SLUICE_CHECK(epoch_ != kNoEpoch);
  if (failure_ && failure_->code == Errc::kFenced) co_return std::unexpected(stopped());
  const bool had_stopped = has_stopped();
  const Sequence least = acknowledged_;
  const client::LogEndOptions question{group_, kWriterProducer, /*with_epochs=*/true};
  const client::LogEndOutcome end = co_await cluster_.log_end(question);
  if (end.code != Errc::kOk && had_stopped) co_return std::unexpected(stopped());
  if (end.code != Errc::kOk) co_return cluster_.failure(group_, end.code);
  // Another writer can have the same epoch, but not these sequences.
  const auto& owner = end.producer;
  if (owner && owner->epoch == epoch_ && owner->next >= least && owner->next <= next_)
    co_return had_stopped ? std::unexpected(stopped()) : Outcome<void>();
  (void)stop(fenced());
  co_return std::unexpected(fenced());
}

Error FencedWriter::stop(const Error& why) {
  if (failure_) return stopped();
  failure_ = why;
  return why;
}

Error FencedWriter::explain(const Pending& outcome) const {
  if (outcome.status == client::Status::kOk) {
    return {Errc::kSequenceTooOld,
            cluster_.name_of(group_) + ": the record is in the log, but its index is forgotten",
            /*unknown=*/true};
  }
  const bool unknown = outcome.status == client::Status::kUnknown;
  // The record before this one has succeeded, so a gap means that the log has lost it.
  if (outcome.code != Errc::kFenced && outcome.code != Errc::kUnknownProducer &&
      outcome.code != Errc::kSequenceGap)
    return cluster_.failed_append(group_, outcome.code, unknown, outcome.append->data.size())
        .error();
  Error error = fenced();
  error.unknown = unknown;
  return error;
}

Error FencedWriter::fenced() const { return admin::fenced_out(cluster_, group_, opening_).error(); }

/// Its code is never a temporary one, because a repeated call cannot succeed.
Error FencedWriter::stopped() const {
  return {failure_->code == Errc::kFenced ? Errc::kFenced : Errc::kShuttingDown,
          "the writer has stopped, so open a new one: " + failure_->message};
}

}  // namespace sluice::session
