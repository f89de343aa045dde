// Whether a node may vote and campaign in a group, and why not.
//
// Raft's proof assumes that a voter has all that it ever acknowledged, and remembers its votes.
// Each state but the first names a way in which this can fail.
#pragma once

#include <cstdint>
#include <vector>

#include "wire/ids.h"

namespace sluice::raft {

enum class Eligibility : std::uint8_t {
  /// It votes and campaigns.
  kEligible,
  /// Its log may lack entries that it acknowledged. It votes and campaigns, but its vote counts
  /// only
  /// if all voters agree, because then one of them has each committed entry.
  kUnproven,
  /// Unproven, and its log names fewer voters than the cluster has. It votes, but does not
  /// campaign:
  /// it would count those voters as all, and it may have been the only one of them with the
  /// entries.
  kOutdated,
  /// A new copy, whose log has not reached Options::floor. It does not campaign, and votes only
  /// while
  /// it is unproven, for a log that reaches the floor.
  kBelowFloor,
  /// It has lost an unknown part of its log. It neither votes nor campaigns until it has caught up.
  kAbstaining,
  /// It may have lost its term and its vote, and takes no message until Raft::on_term_bound().
  kAwaitsTerm,
  /// The copy is about to be dropped, and takes no message.
  kFrozen,
};

/// What a node knows from outside of a group's log, while that log may be an old one.
struct Suspicion {
  std::vector<NodeId> voters;  // of the cluster
  bool rejoins = false;     // the node has not caught up since a rollback, a cut or a strict start
  bool is_copy = false;     // another node has proved that its data directory is an old copy
  bool has_waited = false;  // it has reached all voters for long, and no better log has won
  bool accepts_loss = false;  // the operator says so
  bool operator==(const Suspicion&) const = default;
};

}  // namespace sluice::raft
