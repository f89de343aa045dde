#include "engine/session/forgetter.h"

#include <algorithm>
#include <span>
#include <utility>

namespace sluice::session {

Task<Outcome<Forgetter::Names>> Forgetter::forget(Choose choose) {
  SLUICE_CHECK(log_.group());
  admin::Retry patience(cluster_);
  // A heartbeat of nobody gives the log a record with the present time.
  const Record beat{.kind = Record::Kind::kBeat};
  const Outcome<void> verdict = co_await log_.written(beat);
  if (!verdict && verdict.error().code != Errc::kFenced) co_return std::unexpected(verdict.error());
  for (Names forgotten;;) {
    Outcome<void> ready = co_await open_epoch();
    if (ready) ready = co_await log_.synced();
    if (!ready) co_return std::unexpected(ready.error());
    const EntryId last = log_.last_entry();
    Names chosen = choose(log_.ledger(), last.time_ns);
    if (chosen.empty()) co_return forgotten;
    if (patience.is_over()) {
      co_return refusal(Errc::kTimeout, "the offsets " + name_of(*log_.group()) +
                                            " got other records before each try: try again");
    }
    const Names gone = co_await send(std::move(chosen), last);
    forgotten.insert(forgotten.end(), gone.begin(), gone.end());
    if (!gone.empty()) patience.renew();
  }
}

Task<Outcome<void>> Forgetter::open_epoch() {
  using State = client::Producer::State;
  if (!producer_) {
    producer_.emplace(client::ProducerOptions{*log_.group(), cluster_.timeout_ms()},
                      [this] { return cluster_.io().random(); });
  }
  const Cluster::Send begin = [this](auto tag) { producer_->begin(cluster_.client(), tag); };
  while (producer_->state() != State::kOpen) {
    const client::AppendOutcome outcome = co_await cluster_.append_by(begin);
    producer_->take_begin(outcome);
    if (producer_->state() == State::kFailed)
      co_return cluster_.failure(*log_.group(), outcome.code);
  }
  co_return Outcome<void>();
}

/// Returns the names that are deleted. The next round chooses again, whatever has failed.
Task<Forgetter::Names> Forgetter::send(Names names, EntryId last) {
  constexpr std::size_t kNamesMax = 1000;  // of one round
  using Kind = client::Condition::Kind;
  names.resize(std::min(names.size(), kNamesMax));
  client::Condition condition{Kind::kLastIs, last.index, last.term};
  std::vector<Task<client::AppendOutcome>> appends;
  for (const std::string& name : names) {
    const std::string record = Record{.kind = Record::Kind::kForget, .name = name}.encode();
    appends.push_back(cluster_.append_by([&](std::uint64_t tag) {
      producer_->append(cluster_.client(), tag, std::as_bytes(std::span(record)),
                        std::exchange(condition, {Kind::kLastIsMine}));
    }));
  }
  Names gone;
  const auto outcomes = co_await io::when_all(std::move(appends));
  for (std::size_t i = 0; i < names.size(); ++i) {
    producer_->take(outcomes[i]);
    if (outcomes[i].status == client::Status::kOk) gone.push_back(names[i]);
  }
  co_return gone;
}

}  // namespace sluice::session
