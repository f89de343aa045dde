// Lets batches wait in their order while their partition is throttled (GroupView::throttled). The
// log would refuse them, and some clients give up after a few errors.
//
// The view tells of a shortage only later, so the log can still refuse a batch. One that `repeats`
// then returns to its place in the queue. If its time is over, or if a later batch has passed it,
// it is refused, and so is each waiting batch that repeats.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "tools/listeners/kafka/data/appended.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/net/memory.h"

namespace sluice::kafka {

class Throttle {
 public:
  /// After this time a batch has its last attempt. Clients wait for 10 s or longer.
  static constexpr std::uint64_t kWaitNsMax = 5'000 * kMsNs;

  struct Batch {
    std::size_t size_bytes = 0;
    bool repeats = false;
    std::move_only_function<void(OnAppended)> attempt;
    OnAppended done;
  };

  /// Only for the groups of the shard of `logs`. While `memory` is tight no batch waits, because
  /// other partitions need it too.
  Throttle(Logs& logs, const Memory& memory) : logs_(logs), memory_(memory) {}
  Throttle(const Throttle&) = delete;
  Throttle& operator=(const Throttle&) = delete;
  ~Throttle() { logs_.loop().cancel(timer_); }

  /// True if a new batch must go through add().
  [[nodiscard]] bool holds(GroupId group, bool repeats) const {
    const GroupView* const view = logs_.peek(group);
    if (view != nullptr && (view->throttled || (repeats && view->compacted))) return true;
    return !queues_.empty() && queues_.contains(group);
  }
  /// The attempt can begin inside this call.
  void add(GroupId group, Batch batch);
  /// A timer calls it while a queue is paced.
  void release(std::uint64_t now_ns);

 private:
  static constexpr std::size_t kStepBytesMin = 64u << 10;
  /// So long after a wait, batches still go in steps. One burst could use up the log's credit.
  static constexpr std::uint64_t kCarefulNs = 2'000 * kMsNs;
  /// Between a refusal and the next attempt.
  static constexpr std::uint64_t kPauseNs = 50 * kMsNs;
  struct Entry {
    Batch batch;
    std::uint64_t number = 0, deadline_ns = 0;
    bool is_last_attempt = false;
  };
  struct Queue {
    std::map<std::uint64_t, std::shared_ptr<Entry>> waiting{};  // by number
    std::size_t open = 0;  // attempts of batches that repeat, without an outcome
    bool is_paced = false;
    bool has_returned = false;         // no attempt begins until `open` is 0
    std::uint64_t given_up_until = 0;  // no batch up to this number returns
    /// The view tells of a batch's effect only later, so the steps begin small, and double.
    std::size_t step_bytes = kStepBytesMin;
    std::uint64_t pause_end_ns = 0, pace_end_ns = 0;
  };

  [[nodiscard]] bool is_throttled(GroupId group) const {
    const GroupView* const view = logs_.peek(group);
    return view != nullptr && view->throttled;
  }
  void pace(Queue& queue);
  void step(GroupId group, Queue& queue, std::uint64_t now_ns);
  /// It can erase a queue that is not paced.
  void attempt(GroupId group, Queue& queue, const std::shared_ptr<Entry>& entry);
  void on_outcome(GroupId group, const std::shared_ptr<Entry>& entry, const Appended& result);
  void give_up(Queue& queue) const;
  void set_timer();

  Logs& logs_;
  const Memory& memory_;
  std::map<GroupId, Queue> queues_;  // those that are paced, or have open attempts
  std::uint64_t last_number_ = 0;
  Loop::Timer timer_{};  // zeros: no queue is paced
};

}  // namespace sluice::kafka
