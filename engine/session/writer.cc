#include "engine/session/writer.h"

#include <span>
#include <utility>

namespace sluice::session {

using client::AppendOutcome;
using client::Producer;

Writer::Writer(Calls& calls, GroupId group)
    : calls_(calls),
      group_(group),
      producer_({.group = group, .timeout_ms = calls.timeout_ms()},
                [&calls] { return calls.io().random(); }) {}

void Writer::append(std::string data, Done<Index> done) {
  waiting_.push_back({std::move(data), std::move(done), calls_.now_ms() + calls_.timeout_ms()});
}

bool Writer::idle() const {
  return sent_.empty() && waiting_.empty() && producer_.state() != Producer::State::kBeginning;
}

void Writer::step() {
  if (producer_.state() == Producer::State::kOpen) {
    while (!waiting_.empty()) {
      const auto entry = waiting_.begin();
      sent_.splice(sent_.end(), waiting_, entry);
      const auto tag = Calls::tag<AppendOutcome>(
          [this, entry](const AppendOutcome& outcome) { take(entry, outcome); });
      producer_.append(calls_.client(), tag, std::as_bytes(std::span(entry->data)));
    }
    return;
  }
  // Entries expire only between two tries, so that they fail with the reason of the last one.
  if (!producer_.can_begin() && producer_.state() != Producer::State::kFailed) return;
  waiting_.splice(waiting_.begin(), sent_);
  const Errc code = producer_.code() == Errc::kOk ? Errc::kUnreachable : producer_.code();
  while (!waiting_.empty() && waiting_.front().deadline_ms <= calls_.now_ms()) {
    finish(waiting_, waiting_.begin(), calls_.explain(group_, code));
  }
  if (!waiting_.empty() && calls_.now_ms() >= retry_at_ms_) begin();
}

void Writer::begin() {
  producer_.begin(calls_.client(), Calls::tag<AppendOutcome>([this](const AppendOutcome& outcome) {
                    producer_.take_begin(outcome);
                    if (producer_.state() != Producer::State::kFailed) return;
                    retry_at_ms_ = calls_.now_ms() + kRetryMs;
                    const auto failure = calls_.explain(group_, outcome.code);
                    if (failure.error().is_temporary()) return;
                    for (Pending& entry : std::exchange(waiting_, {})) entry.done(failure);
                  }));
}

void Writer::take(List::iterator entry, const AppendOutcome& outcome) {
  producer_.take(outcome);
  if (outcome.status == client::Status::kOk) return finish(sent_, entry, outcome.index);
  const bool unknown = outcome.status == client::Status::kUnknown;
  const bool epoch_ended = outcome.code == Errc::kSequenceGap || outcome.code == Errc::kFenced ||
                           outcome.code == Errc::kUnknownProducer;
  if (unknown || !epoch_ended) finish(sent_, entry, calls_.explain(group_, outcome.code, unknown));
}

void Writer::finish(List& list, List::iterator entry, Outcome<Index> outcome) {
  Done<Index> done = std::move(entry->done);
  list.erase(entry);
  done(std::move(outcome));
}

}  // namespace sluice::session
