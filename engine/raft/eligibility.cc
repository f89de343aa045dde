// Who may vote and campaign (eligibility.h).
#include <algorithm>

#include "engine/raft/raft.h"

namespace sluice::raft {

Eligibility Raft::eligibility() const {
  if (frozen_) return Eligibility::kFrozen;
  if (term_lost_) return Eligibility::kAwaitsTerm;
  if (abstains()) return Eligibility::kAbstaining;
  if (is_below_floor()) return Eligibility::kBelowFloor;
  if (!unproven_) return Eligibility::kEligible;
  return is_outdated() ? Eligibility::kOutdated : Eligibility::kUnproven;
}

/// Unless the node is a known copy, its log may have other voters only because their change is
/// under way. So it campaigns when it has waited in vain for a better log.
bool Raft::is_outdated() const {
  if (suspicion_ == nullptr || !suspicion_->rejoins) return false;
  const Suspicion& known = *suspicion_;
  const Configuration& own = configurations_.back().configuration;
  // Of its three or more voters, another one has seen any change begin.
  if (own.is_placed() && own.voters.size() >= 3) return false;
  const auto is_counted = [&](NodeId voter) { return own.has_voter(voter); };
  const bool is_sole_copy = known.is_copy && own.voters == std::vector{options_.self};
  if (!is_sole_copy && std::ranges::all_of(known.voters, is_counted)) return false;
  return (known.is_copy && !known.accepts_loss) || !known.has_waited;
}

/// A voter, and also one whose removal is not committed yet: it may be the only node with the entry
/// that removes it which the remaining voters would elect (§4.2.2).
bool Raft::may_campaign() const {
  const Eligibility state = eligibility();
  if (state != Eligibility::kEligible && state != Eligibility::kUnproven) return false;
  return std::ranges::any_of(configurations_, [this](const ConfigurationAt& each) {
    return each.configuration.has_voter(options_.self);
  });
}

/// An old copy of a voter's directory can be below its floor, and the election may need everybody.
bool Raft::answers_candidate(const VoteRequest& request) const {
  const bool reaches_floor = std::pair(request.last_term, request.last_index) >= options_.floor;
  return !is_below_floor() || (unproven_ && reaches_floor);
}

/// A known copy votes for no removed node. The log of such a node ends with the joint
/// configuration. If that left the copy as the only voter, the two would be "all voters".
bool Raft::may_vote_for(NodeId candidate) const {
  if (abstains()) return false;
  if (suspicion_ == nullptr || !suspicion_->is_copy || was_placed_) return true;
  if (suspicion_->accepts_loss && suspicion_->has_waited) return true;
  return std::ranges::find(suspicion_->voters, candidate) != suspicion_->voters.end();
}

}  // namespace sluice::raft
