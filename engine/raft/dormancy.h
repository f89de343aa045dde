// Whether a group may do without a leader, and its roll call. dormancy.cc has the protocol.
#pragma once

#include <cstdint>

namespace sluice::raft {

struct Dormancy {
  bool is_allowed = false;    // by the caller
  bool needs_leader = false;  // until it has one
  std::uint8_t rounds = 0;    // of the roll call; 0: there is none
  std::uint32_t ticks = 0;    // in this round
};

}  // namespace sluice::raft
