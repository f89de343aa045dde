#include "engine/session/forgetter.h"

#include <algorithm>
#include <span>
#include <utility>

namespace sluice::session {

void Forgetter::begin(Choose choose, Done<Names> done) {
  if (!producer_) {
    producer_.emplace(
        client::ProducerOptions{
            .group = *log_.group(), .timeout_ms = calls_.timeout_ms(), .needs_epochs = true},
        [this] { return calls_.io().random(); });
  }
  choose_ = std::move(choose);
  done_ = std::move(done);
  has_time_ = is_current_ = false;
  give_up_ms_ = calls_.now_ms() + calls_.timeout_ms();
}

void Forgetter::step() {
  if (idle() || open_ > 0) return;
  if (failure_) return finish(std::unexpected(*std::exchange(failure_, std::nullopt)));
  if (producer_->state() != client::Producer::State::kOpen) return begin_epoch();
  std::exchange(is_current_, false) ? send() : catch_up();
}

void Forgetter::begin_epoch() {
  ++open_;
  producer_->begin(calls_.client(), Calls::tag<client::AppendOutcome>([this](const auto& outcome) {
                     --open_;
                     producer_->take_begin(outcome);
                     if (producer_->state() == client::Producer::State::kFailed) {
                       failure_ = calls_.explain(*log_.group(), outcome.code).error();
                     }
                   }));
}

/// The first time, a heartbeat of nobody gives the log a record with the present time.
void Forgetter::catch_up() {
  ++open_;
  auto note = [this](const Outcome<void>& verdict) {
    --open_;
    has_time_ = is_current_ = verdict || verdict.error().code == Errc::kFenced;
    if (!is_current_) failure_ = verdict.error();
  };
  has_time_ ? log_.sync(note) : log_.write({.kind = Record::Kind::kBeat}, note);
}

void Forgetter::send() {
  constexpr std::size_t kNamesMax = 1000;  // of one round
  using Kind = client::Condition::Kind;
  const EntryId last = log_.last_entry();
  Names names = choose_(log_.ledger(), last.time_ns);
  if (names.empty()) return finish(std::move(forgotten_));
  if (calls_.now_ms() >= give_up_ms_) {
    return finish(refusal(Errc::kTimeout, "the offsets " + name_of(*log_.group()) +
                                              " got other records before each try: try again"));
  }
  names.resize(std::min(names.size(), kNamesMax));
  client::Condition condition{Kind::kLastIs, last.index, last.term};
  for (const std::string& name : names) {
    const std::string record = Record{.kind = Record::Kind::kForget, .name = name}.encode();
    const auto tag = Calls::tag<client::AppendOutcome>([this, name](const auto& outcome) {
      --open_;
      producer_->take(outcome);
      // The next round chooses again, whatever has failed.
      if (outcome.status != client::Status::kOk) return;
      forgotten_.push_back(name);
      give_up_ms_ = calls_.now_ms() + calls_.timeout_ms();
    });
    ++open_;
    producer_->append(calls_.client(), tag, std::as_bytes(std::span(record)),
                      std::exchange(condition, {Kind::kLastIsMine}));
  }
}

void Forgetter::finish(Outcome<Names> outcome) {
  forgotten_.clear();
  std::exchange(done_, nullptr)(std::move(outcome));
}

}  // namespace sluice::session
