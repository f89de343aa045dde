// The state of a leadership transfer, on both sides. transfer.cc has the protocol.
#pragma once

#include <cstdint>

#include "wire/ids.h"

namespace sluice::raft {

class Transfer {
 public:
  // --- the leader that hands over ---

  void begin(NodeId to) {
    to_ = to;
    ticks_ = 0;
  }
  void cancel() { to_ = kNoNode; }
  /// Cancels a transfer that has taken `ticks_max`.
  void tick(std::uint64_t ticks_max) {
    if (++ticks_ >= ticks_max) cancel();
  }
  void on_leadership_ended() { awaits_successor_ = under_way(); }
  /// The next leader was heard, or the election time-out has passed.
  void stop_waiting() { awaits_successor_ = false; }

  /// These three have a meaning only while this node leads.
  [[nodiscard]] bool under_way() const { return to_ != kNoNode; }
  [[nodiscard]] NodeId to() const { return to_; }
  [[nodiscard]] std::uint32_t ticks() const { return ticks_; }
  [[nodiscard]] bool awaits_successor() const { return awaits_successor_; }

  // --- the follower that takes over ---

  /// The leader asks this node to campaign, so it polls the voters for `poll_ticks`. False: the
  /// request is a repeat, and the poll keeps its votes and its deadline.
  [[nodiscard]] bool on_invited(std::uint32_t poll_ticks) {
    invited_ = true;
    if (polls()) return false;
    poll_ticks_left_ = poll_ticks;
    return true;
  }
  /// True: the poll has timed out with this tick.
  [[nodiscard]] bool tick_poll() { return polls() && --poll_ticks_left_ == 0; }
  /// A new term ends the poll. A candidacy in that term is still the leader's wish.
  void end_poll() { poll_ticks_left_ = 0; }
  void forget_invitation() {
    invited_ = false;
    end_poll();
  }
  void decline_all() { declines_ = true; }

  [[nodiscard]] bool polls() const { return poll_ticks_left_ != 0; }
  [[nodiscard]] bool invited() const { return invited_; }
  [[nodiscard]] bool declines() const { return declines_; }

 private:
  friend class StateFold;  // tests/model

  NodeId to_;
  std::uint32_t ticks_ = 0;
  std::uint32_t poll_ticks_left_ = 0;
  bool awaits_successor_ = false;
  bool invited_ = false;
  bool declines_ = false;
};

}  // namespace sluice::raft
