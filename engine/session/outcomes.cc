#include "engine/session/outcomes.h"

#include <utility>

namespace sluice::session {

Outcomes::Outcomes(Source& source, Failures& failures, Executor* executor)
    : source_(source),
      failures_(failures),
      callbacks_(dynamic_cast<CallbackQueue*>(executor)),
      binding_(dynamic_cast<Binding*>(executor)) {}

Slot& Outcomes::expect(std::unique_ptr<Slot> slot) {
  slot->outcomes = this;
  slot->call.number = failures_.next_number();
  return *slot.release();
}

void Outcomes::add_failure(Slot& slot, Error error) {
  auto receipt = slot.writer ? failures_.add(slot.writer, slot.call, error)
                             : failures_.add(slot.group, slot.call, error, slot.if_last != nullptr);
  slot.result.failed =
      std::make_unique<Binding::Failed>(Binding::Failed{std::move(error), std::move(receipt)});
  add(slot);
}

void Outcomes::publish() {
  if (finished_.empty()) return;
  std::uint64_t cost_bytes = 0;
  for (const auto& slot : finished_) cost_bytes += slot->cost_bytes;
  source_.release(cost_bytes);
  for (const auto& slot : finished_) {
    Binding::Result& result = slot->result;
    switch (slot->answer) {
      case Slot::Answer::kIndex:
        set_future(*slot, result.first);
        break;
      case Slot::Answer::kWritten:
        set_future(*slot, client::Written{result.first, result.last.index, result.last});
        break;
      case Slot::Answer::kIndexes:
        set_future(*slot, std::move(slot->many->indexes));
        break;
      case Slot::Answer::kTag:
        results_.push_back(std::move(result));
        break;
    }
    slot->clear();
  }
  source_.give_back(finished_);  // first, so that the callers who wake up find the slots
  hand_over();
  // Only now: a caller that is woken for the oldest future would find the next one not ready, and
  // wait again for each of them.
  if (std::exchange(has_callbacks_, false)) callbacks_->wake();
  for (Executor::Work& wake : wakes_) wake();
  wakes_.clear();
  finished_.clear();
}

template <class T>
void Outcomes::set_future(Slot& slot, T value) {
  using State = Slot::State<T>;
  std::shared_ptr<State>& state = slot.state<T>();
  const auto failed = std::move(slot.result.failed);
  if (failed) {
    state->value.emplace(std::unexpected(std::move(failed->error)));
    state->receipt = std::move(failed->receipt);
  } else {
    state->value.emplace(std::move(value));
  }
  // Otherwise a callback that is attached to the ready future would overtake the earlier ones.
  if (callbacks_ == nullptr || !state->has(State::kCallsBack)) hand_over();
  const unsigned before = state->raise(State::kSet);
  if (before & State::kCallsBack) {
    callbacks_ != nullptr ? due_.push_back(State::work_of(state)) : State::call_back(state);
  } else if (before & State::kWaits) {
    wakes_.emplace_back([waiter = state] { waiter->wake(); });
  }
  // A receipt must end with its future, and a list of indexes can be long.
  if (failed || slot.many) state.reset();
}

void Outcomes::hand_over() {
  if (!due_.empty()) {
    callbacks_->add(due_);
    has_callbacks_ = true;
  }
  due_.clear();
  if (!results_.empty()) binding_->take(results_);
  results_.clear();
}

}  // namespace sluice::session
