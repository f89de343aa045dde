#include "engine/placement/membership.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

namespace sluice::placement {
namespace {

using catalogue::Catalogue;
using catalogue::Change;
using catalogue::Fill;
using catalogue::Member;
using catalogue::State;
using MemberList = std::vector<const Member*>;

std::string name_of(const Member& member) { return "node " + std::to_string(member.node.value()); }

/// Returns the member at whose address a new learner listens, or nullptr. Both are one machine.
const Member* former_self(const Catalogue& members, const Member& member) {
  if (member.state != State::kLearner || member.fill != Fill::kIfVoter) return nullptr;
  const auto found = std::ranges::find_if(members.members, [&](const Member& other) {
    return other.node != member.node && other.address == member.address &&
           other.state != State::kRemoved;
  });
  return found == members.members.end() ? nullptr : &*found;
}

class MembershipRound {
 public:
  MembershipRound(const Catalogue& members, const ClusterFacts& facts, MembershipPolicy policy)
      : members_(members), facts_(facts), policy_(policy) {}

  MembershipPlan run() {
    NodeSet absent;
    for (const auto& [node, absent_ns] : facts_.absent_ns) absent.insert(node);
    if (is_paused(members_, absent)) return {};
    sort_members(absent);
    (void)(fill_newcomers() || change_voters() || remove_dead());
    return std::move(plan_);
  }

 private:
  void sort_members(const NodeSet& absent) {
    for (const NodeId node : absent) {
      const Member* const member = members_.find(node);
      if (member == nullptr || member->state == State::kRemoved) continue;
      const bool is_overdue = facts_.absent_ns.at(node) >= policy_.replace_after_ns;
      if (is_overdue && !member->in_maintenance) plan_.dead.insert(node);
    }
    for (const Member& member : members_.members) {
      if (member.state == State::kVoter) voters_.push_back(&member);
      // The disk of its former self may only be unmounted.
      const Member* const former = former_self(members_, member);
      const bool waits = former != nullptr && !is_dead(former);
      if (member.state == State::kLearner && is_up(&member) && !member.in_maintenance &&
          member.fill != Fill::kDrained && !waits)
        learners_.push_back(&member);
    }
  }

  [[nodiscard]] bool is_up(const Member* member) const {
    return !facts_.absent_ns.contains(member->node);
  }
  [[nodiscard]] bool is_dead(const Member* member) const {
    return plan_.dead.contains(member->node);
  }
  [[nodiscard]] bool listens(const Member* member) const {
    return facts_.listening.contains(member->node);
  }
  /// Returns the number of other voters in the member's zone, without `leaving`.
  [[nodiscard]] std::ptrdiff_t neighbours(const Member* member, const Member* leaving) const {
    return std::ranges::count_if(voters_, [&](const Member* voter) {
      return voter != member && voter != leaving && members_.share_zone(voter->node, member->node);
    });
  }

  bool choose(Change change, std::string reason) {
    plan_.change = std::move(change);
    plan_.reason = std::move(reason);
    return true;
  }

  bool fill_newcomers() {
    Change change{.kind = Change::Kind::kFill};
    std::string names;
    for (const Member* learner : learners_) {
      if (learner->fill != Fill::kIfVoter) continue;
      change.nodes.push_back(learner->node);
      names += (names.empty() ? "" : ", ") + name_of(*learner);
    }
    return !change.nodes.empty() && choose(std::move(change), "fills " + names);
  }

  [[nodiscard]] MemberList candidates() const {
    MemberList all = learners_;
    std::erase_if(all,
                  [this](const Member* each) { return facts_.unable_ns.contains(each->node); });
    return all;
  }

  /// The oldest learner comes first among equals, because it has most of the logs.
  [[nodiscard]] const Member* successor_of(const Member* leaving) const {
    const MemberList all = candidates();
    if (all.empty()) return nullptr;
    return std::ranges::min(all, {}, [&](const Member* each) {
      return std::tuple(!listens(each), neighbours(each, leaving), each->node);
    });
  }

  /// Returns the voter whose vote is worth least, or nullptr if all are in maintenance.
  [[nodiscard]] const Member* weakest_voter() const {
    MemberList all = voters_;
    std::erase_if(all, [](const Member* each) { return each->in_maintenance; });
    if (all.empty()) return nullptr;
    return std::ranges::max(all, {}, [this](const Member* each) {
      return std::tuple(is_dead(each), neighbours(each, nullptr), each->fill == Fill::kDrained,
                        !listens(each), each->node);
    });
  }

  bool change_voters() {
    if (!facts_.groups.is_settled) return replace_late_voter();
    const Member* const weakest = weakest_voter();
    if (weakest != nullptr && is_dead(weakest)) return replace_voter(*weakest, "it is dead");
    const auto is_accounted_for = [this](const Member* each) {
      return is_up(each) || each->in_maintenance;
    };
    if (!std::ranges::all_of(voters_, is_accounted_for)) return false;
    if (voters_.size() < policy_.voters && promote()) return true;
    if (weakest == nullptr) return false;
    if (voters_.size() > policy_.voters)
      return replace_voter(*weakest, "there are too many voters");
    const Member* const next = successor_of(weakest);
    return next != nullptr && neighbours(next, weakest) < neighbours(weakest, nullptr) &&
           (listens(next) || !listens(weakest)) &&
           replace_voter(*weakest, "its zone has too many voters");
  }

  /// The groups wait until a new voter has copied their logs, so the last change may never end.
  bool replace_late_voter() {
    for (const Member* voter : voters_) {
      const auto unable = facts_.unable_ns.find(voter->node);
      const bool is_stalled =
          unable != facts_.unable_ns.end() && unable->second >= policy_.replace_after_ns;
      if (facts_.groups.late.contains(voter->node) && (is_dead(voter) || is_stalled))
        return replace_voter(*voter, "it does not copy the logs");
    }
    return false;
  }

  /// An even number of voters tolerates no more failures than one less, so it is only a step.
  bool promote() {
    if (candidates().size() < 1 + voters_.size() % 2) return false;
    const Member& next = *successor_of(nullptr);
    return choose({.kind = Change::Kind::kPromote, .node = next.node},
                  "promotes " + name_of(next) + ", because there are too few voters");
  }

  bool replace_voter(const Member& voter, const std::string& cause) {
    Change change{.kind = Change::Kind::kDemote, .node = voter.node};
    if (voters_.size() > policy_.voters)
      return choose(change, "demotes " + name_of(voter) + ", because " + cause);
    const Member* const next = successor_of(&voter);
    if (next == nullptr) return false;
    change.by = next->node;
    return choose(change, "gives the vote of " + name_of(voter) + " to " + name_of(*next) +
                              ", because " + cause);
  }

  bool remove_dead() {
    if (!facts_.groups.knows_all) return false;
    for (const NodeId node : plan_.dead) {
      const Member& member = *members_.find(node);
      if (member.state == State::kVoter || facts_.groups.needed.contains(node)) continue;
      return choose({.kind = Change::Kind::kRemove, .node = node},
                    "removes " + name_of(member) + ", because it is dead, and no group needs it");
    }
    return false;
  }

  const Catalogue& members_;
  const ClusterFacts& facts_;
  const MembershipPolicy policy_;
  MemberList voters_;
  MemberList learners_;  // that may get groups and votes
  MembershipPlan plan_;
};

}  // namespace

void GroupSurvey::add(const raft::Configuration& group, const std::vector<NodeId>& cluster_voters) {
  needed.insert(group.voters.begin(), group.voters.end());
  needed.insert(group.outgoing.begin(), group.outgoing.end());
  if (group.is_placed()) {
    needed.insert(group.learners.begin(), group.learners.end());
    needed.insert(group.wish->voters.begin(), group.wish->voters.end());
    return;
  }
  knows_all &= !group.has_voter(catalogue::kNobody);
  if (!group.joint() && std::ranges::is_permutation(group.voters, cluster_voters)) return;
  is_settled = false;
  for (const NodeId node : cluster_voters) {
    if (std::ranges::count(group.voters, node) == 0) late.insert(node);
  }
}

void GroupSurvey::add(const GroupReport& report, const std::vector<NodeId>& cluster_voters) {
  knows_all &= report.is_heard();
  if (!report.is_heard()) return;
  raft::Configuration group;
  group.voters = report.voters;
  group.outgoing = report.outgoing;
  group.learners = report.learners;
  group.wish = raft::Wish{report.wish, report.pinned};
  add(group, cluster_voters);
}

void GroupSurvey::add(const GroupSurvey& other) {
  needed.insert(other.needed.begin(), other.needed.end());
  late.insert(other.late.begin(), other.late.end());
  is_settled &= other.is_settled;
  knows_all &= other.knows_all;
}

bool is_paused(const Catalogue& members, const NodeSet& absent) {
  std::size_t machines = 0;
  std::vector<NodeId> missing;
  for (const Member& member : members.members) {
    if (member.state == State::kRemoved || former_self(members, member) != nullptr) continue;
    ++machines;
    if (absent.contains(member.node) && !member.in_maintenance) missing.push_back(member.node);
  }
  return 3 * missing.size() > machines && !std::ranges::all_of(missing, [&](NodeId node) {
           return members.share_zone(node, missing.front());
         });
}

MembershipPlan plan_membership(const Catalogue& members, const ClusterFacts& facts,
                               MembershipPolicy policy) {
  return MembershipRound(members, facts, policy).run();
}

}  // namespace sluice::placement
