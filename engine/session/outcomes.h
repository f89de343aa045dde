// The outcomes of appends on their way from the session's thread to the callers.
//
// They gather while the thread handles its events. Then all of them together cost one lock of the
// pool, one of the callbacks or of C's queue, and one wake-up for each thread that waits.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "engine/session/binding.h"
#include "engine/session/callback_queue.h"
#include "engine/session/failures.h"
#include "engine/session/slot.h"

namespace sluice::session {

/// Only the session's thread uses it. The simulator runs it too.
class Outcomes {
 public:
  /// The maker of the slots.
  class Source {
   public:
    virtual ~Source() = default;
    /// It comes before the outcomes, so that a caller who has one finds room for the next call.
    virtual void release(std::uint64_t cost_bytes) = 0;
    virtual void give_back(SlotPool::Slots& slots) = 0;
  };

  /// `executor` is that of the futures, or nullptr.
  Outcomes(Source& source, Failures& failures, Executor* executor);

  /// The slot's outcome will come here.
  [[nodiscard]] Slot& expect(std::unique_ptr<Slot> slot);
  /// Hands over the outcomes so far, in their order.
  void publish();

 private:
  friend class Slot;
  void add(Slot& slot) { finished_.emplace_back(&slot); }
  void add_failure(Slot& slot, Error error);
  template <class T>
  void set_future(Slot& slot, T value);
  void hand_over();

  Source& source_;
  Failures& failures_;
  CallbackQueue* const callbacks_;  // the executor, if it is of this kind
  Binding* const binding_;          // likewise
  SlotPool::Slots finished_;
  std::vector<Executor::Work> due_;  // for callbacks_
  bool has_callbacks_ = false;       // callbacks_ has got some since its last wake()
  std::vector<Binding::Result> results_;
  std::vector<Executor::Work> wakes_;
};

}  // namespace sluice::session
