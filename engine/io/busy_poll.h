// Decides how long a waiting thread polls for completions before it sleeps.
//
// Waking a thread is slow: the waker must interrupt its core (some 12 us), and an idle core needs
// some 25 us to start (on a virtual machine; a durable write takes 150 us). So a busy thread polls
// for a while, and calls sched_yield(2) between polls.
//
// Polling that ends in a sleep is lost time. So a thread uses its whole window only under steady
// load: while most of its waiting time is in waits that fit into the window. Otherwise it polls
// briefly. It is idle, and sleeps at once, if its last wait was long or only for a timer.
//
// A thread that sends or receives large batches has many entries in flight. If its waits are long,
// a slower part, usually a disk, has a queue: an earlier wake-up only makes the entries wait longer
// there. So such a thread polls briefly, and only while most of its waiting time is in brief waits.
//
// A thread that yields to a computing program gets its core back only after that one's time slice,
// some milliseconds later. A sleeping thread gets it at once. So polling stops while it loses more
// than a small share of the time in this way.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sluice::io {

class BusyPoll {
 public:
  /// Polls for at most `window_ns`; 0: never.
  explicit BusyPoll(std::uint64_t window_ns)
      : window_ns_(std::min(window_ns, kWindowNsMax)),
        brief_ns_(std::max(std::min(window_ns_, kBriefNs), window_ns_ / 4)) {}

  [[nodiscard]] bool enabled() const { return window_ns_ > 0; }
  /// Returns the time to poll in the wait that begins now, in ns.
  [[nodiscard]] std::uint64_t window_ns() const {
    if (!worked_ || waited_ns_ > kBusyWindows * brief_ns_ || debt_ns_ > kDebtNsMax) return 0;
    if (bulk_waits_ > 0) return brief_credit_.is_steady(brief_ns_) ? brief_ns_ : 0;
    return credit_.is_steady(window_ns_) ? window_ns_ : brief_ns_;
  }
  /// Records that the polling of this wait took `polled_ns`. Call it before on_waited().
  void on_polled(std::uint64_t polled_ns) {
    const std::uint64_t lost_ns = polled_ns - std::min(polled_ns, window_ns());
    if (window_ns() == 0 || lost_ns < kLostNsMin) return;
    debt_ns_ += kWaitedPerLost * std::min(lost_ns, kLostNsMax);
  }
  /// Records that the wait took `waited_ns`, with polling and sleep.
  void on_waited(std::uint64_t waited_ns) {
    // A wait that ended in a sleep includes the wake-up, which polling would have saved.
    const bool was_brief = waited_ns <= brief_ns_ + std::min(brief_ns_, kWakeNs);
    credit_.add(waited_ns, waited_ns <= window_ns_, window_ns_);
    brief_credit_.add(waited_ns, was_brief, brief_ns_);
    if (bulk_waits_ > 0) --bulk_waits_;
    debt_ns_ -= std::min(debt_ns_, waited_ns);
    waited_ns_ = waited_ns;
    worked_ = false;
  }
  /// Records a completion that is not a timer. Otherwise an idle thread with frequent ticks would
  /// poll between them all the time.
  void on_completion() { worked_ = true; }
  /// Records the result of a send or a receive.
  void on_transferred(std::int32_t bytes) {
    if (bytes >= kBulkBytes) bulk_waits_ = kBulkWaits;
  }

 private:
  /// The time of the waits that fitted into a window, less that of the others.
  class Credit {
   public:
    void add(std::uint64_t waited_ns, bool fitted, std::uint64_t window_ns) {
      ns_ = fitted ? std::min(ns_ + waited_ns, kCreditWindowsMax * window_ns)
                   : ns_ - std::min(ns_, waited_ns);
    }
    [[nodiscard]] bool is_steady(std::uint64_t window_ns) const {
      return ns_ >= kSteadyWindows * window_ns;
    }

   private:
    std::uint64_t ns_ = 0;
  };

  static constexpr std::uint64_t kWakeNs = 40'000;
  /// More than one entry of 4 KiB with its headers. Such a transfer counts for the next kBulkWaits
  /// waits, which cover a few commits.
  static constexpr std::int32_t kBulkBytes = 5 << 10;
  static constexpr std::uint32_t kBulkWaits = 16;
  /// Measured with the same window in each wait: 20 and 50 us gain less.
  static constexpr std::uint64_t kBriefNs = 100'000;
  /// A thread that waited longer than this many brief windows is idle. A disk write takes a few of
  /// them, and the thread should poll again after it.
  static constexpr std::uint64_t kBusyWindows = 10;
  /// Load is steady from a credit of so many windows on: more than the waits of one commit. The
  /// largest credit outlasts one slow write.
  static constexpr std::uint64_t kSteadyWindows = 2, kCreditWindowsMax = 8;
  /// Less is the turn of another node or client. More is a process that was stopped.
  static constexpr std::uint64_t kLostNsMin = 1'000'000, kLostNsMax = 10'000'000;
  static constexpr std::uint64_t kWaitedPerLost = 64;
  /// One loss alone stops nothing: each machine stalls now and then.
  static constexpr std::uint64_t kDebtNsMax = kWaitedPerLost * kLostNsMax;
  static constexpr std::uint64_t kWindowNsMax = 1ull << 60;  // kBusyWindows of it fit

  std::uint64_t window_ns_, brief_ns_;
  Credit credit_, brief_credit_;
  std::uint32_t bulk_waits_ = 0;  // further waits for which a large transfer counts
  std::uint64_t debt_ns_ = 0;     // time to wait until the losses are a small share again
  std::uint64_t waited_ns_ = 0;
  bool worked_ = false;
};

}  // namespace sluice::io
