// What a node does when a node of another cluster with the same name dials it.
//
// That cluster has this node's number and address among its members. So one of the two clusters was
// founded in the place of the other: by mistake, with empty disks, or on purpose.
#pragma once

#include <cstdint>

namespace sluice::shard {

struct SecondCluster {
  enum class Verdict : std::uint8_t {
    kRefuse,  // this node goes on
    kStop,    // it stops, so that the operator notices, and may start again
    kBar,     // it stops, and does not start again
  };

  // This node and its cluster.
  bool is_configured = false;  // with its identity
  bool is_restored = false;
  bool began_here = false;  // this process saw the founding
  bool is_sole_voter = false;
  std::uint64_t founded_ms = 0;  // 0: not known

  // The other cluster.
  std::uint64_t other_founded_ms = 0;
  bool other_has_majority = false;  // and a leader
  /// The peer has joined a cluster with the same founders, and its number is not known here.
  bool other_has_grown = false;

  /// The younger cluster gives way to one that can acknowledge appends. A node that is merely left
  /// over must not keep a cluster down which an operator has built.
  [[nodiscard]] constexpr Verdict verdict() const {
    const bool are_dated = founded_ms != 0 && other_founded_ms != 0;
    // A cluster that has grown was there before this process saw a founding, whatever the clocks
    // say.
    const bool is_younger =
        (began_here && other_has_grown) || (are_dated ? other_founded_ms < founded_ms : began_here);
    if (is_configured || !is_younger) return Verdict::kRefuse;
    if (other_has_majority) return Verdict::kBar;
    if (!began_here || is_restored || !other_has_grown) return Verdict::kRefuse;
    // A sole voter needs nobody's help to lead again after a restart.
    return is_sole_voter ? Verdict::kBar : Verdict::kStop;
  }
};

}  // namespace sluice::shard
