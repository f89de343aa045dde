// Whether a group rests, and when its leader sends it to rest. rest.cc has the protocol.
#pragma once

#include <cstdint>
#include <utility>

namespace sluice::raft {

class Rest {
 public:
  void allow() { allowed_ = true; }
  void on_proposal() { proposed_ = true; }

  /// Counts a tick in which the leader had nothing to do. True: `ticks_min` of them came in a row.
  [[nodiscard]] bool count_calm_tick(std::uint32_t ticks_min) { return ++calm_ticks_ >= ticks_min; }
  void end_calm() { calm_ticks_ = 0; }

  void begin_as_leader() {
    resting_ = true;
    proposed_ = false;
  }
  void begin_as_follower() {
    resting_ = true;
    awake_ticks_ = 0;
  }
  void count_awake_tick() {
    if (awake_ticks_ < kLongAwake) ++awake_ticks_;
  }
  /// False: the group was awake.
  bool end() { return std::exchange(resting_, false); }

  [[nodiscard]] bool allowed() const { return allowed_; }
  [[nodiscard]] bool resting() const { return resting_; }
  /// Among many groups, the leader then need not count calm ticks (rule 5 in rest.cc).
  [[nodiscard]] bool has_proposed() const { return proposed_; }
  /// The ticks since this node last rested as a follower: 0, 1, or kLongAwake for more.
  [[nodiscard]] std::uint8_t awake_ticks() const { return awake_ticks_; }

 private:
  static constexpr std::uint8_t kLongAwake = 2;

  std::uint32_t calm_ticks_ = 0;
  std::uint8_t awake_ticks_ = kLongAwake;
  bool allowed_ = false;
  bool proposed_ = false;  // since the leader's last rest
  bool resting_ = false;
};

}  // namespace sluice::raft
