#include "engine/placement/membership.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "wire/fitness.h"

namespace sluice::placement {
namespace {

using catalogue::Catalogue;
using catalogue::Change;
using catalogue::Fill;
using catalogue::Member;
using catalogue::State;
using MemberList = std::vector<const Member*>;

std::string name_of(const Member& member) { return "node " + std::to_string(member.node.value()); }

class MembershipRound {
 public:
  MembershipRound(const Catalogue& members, const ClusterFacts& facts, MembershipPolicy policy)
      : members_(members), facts_(facts), policy_(policy) {}

  MembershipPlan run() {
    NodeSet absent;
    for (const auto& [node, absent_ns] : facts_.absent_ns) absent.insert(node);
    if (is_paused(members_, absent, facts_.idle)) return {};
    sort_members(absent);
    vacate();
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
      if (member.state == State::kLearner && is_up(&member) && !member.in_maintenance &&
          member.fill != Fill::kDrained)
        learners_.push_back(&member);
    }
  }

  /// A new node is not ready before the groups survive a further loss, and the automation that has
  /// started it waits for that. So nobody is going to bring the absent nodes back. The same
  /// holds if it stops a further node.
  void vacate() {
    const bool has_newcomer = std::ranges::any_of(members_.members, [this](const Member& each) {
      return facts_.newcomers.contains(each.node) && !facts_.unable_ns.contains(each.node) &&
             each.state != State::kRemoved && each.fill != Fill::kDrained && !each.in_maintenance;
    });
    const bool is_awaited = has_newcomer || facts_.awaits_relief;
    const auto add = [&](const std::map<NodeId, std::uint64_t>& times, std::uint64_t short_ns) {
      const std::uint64_t limit_ns =
          is_awaited ? std::min(short_ns, policy_.replace_after_ns) : policy_.replace_after_ns;
      for (const auto& [node, time_ns] : times) {
        const Member* const member = members_.find(node);
        if (member == nullptr || member->state == State::kRemoved) continue;
        if (time_ns >= limit_ns && !member->in_maintenance) plan_.vacated.insert(node);
      }
    };
    add(facts_.absent_ns, MembershipPolicy::kAbsentForNewcomerNs);
    add(facts_.hung_ns, Vitals::kSurelyHungNs);
  }

  [[nodiscard]] bool is_up(const Member* member) const {
    return !facts_.absent_ns.contains(member->node);
  }
  [[nodiscard]] bool is_vacated(const Member* member) const {
    return plan_.vacated.contains(member->node);
  }
  [[nodiscard]] const char* why_vacated(const Member* member) const {
    if (is_up(member)) return "its disk hangs";
    if (plan_.dead.contains(member->node)) return "it is dead";
    return facts_.awaits_relief ? "it is absent, and another node is to stop"
                                : "it is absent, and a new node waits";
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
      return std::tuple(!listens(each), neighbours(each, leaving),
                        facts_.ailing.contains(each->node), each->node);
    });
  }

  /// Returns the voter whose vote is worth least, or nullptr if all are in maintenance.
  [[nodiscard]] const Member* weakest_voter() const {
    MemberList all = voters_;
    std::erase_if(all, [](const Member* each) { return each->in_maintenance; });
    if (all.empty()) return nullptr;
    return std::ranges::max(all, {}, [this](const Member* each) {
      return std::tuple(is_vacated(each), neighbours(each, nullptr), each->fill == Fill::kDrained,
                        !listens(each), each->node);
    });
  }

  bool change_voters() {
    if (!facts_.groups.is_settled) return replace_late_voter();
    const Member* const weakest = weakest_voter();
    if (weakest != nullptr && is_vacated(weakest))
      return replace_voter(*weakest, why_vacated(weakest));
    const auto is_accounted_for = [this](const Member* each) {
      return (is_up(each) && !facts_.hung_ns.contains(each->node)) || each->in_maintenance;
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
      if (facts_.groups.late.contains(voter->node) && (is_vacated(voter) || is_stalled))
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

  /// A removal is final. So it waits for the node's zone, whose machines return one by one.
  [[nodiscard]] bool is_awaited(NodeId node) const {
    const auto since = facts_.since_outage_ns.find(node);
    return since != facts_.since_outage_ns.end() && since->second < policy_.replace_after_ns;
  }

  bool remove_dead() {
    if (!facts_.groups.knows_all) return false;
    for (const NodeId node : plan_.dead) {
      const Member& member = *members_.find(node);
      if (member.state == State::kVoter || facts_.groups.needed.contains(node)) continue;
      if (is_awaited(node)) continue;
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
  for (NodeSet* const nodes : {&needed, &voting}) {
    nodes->insert(group.voters.begin(), group.voters.end());
    nodes->insert(group.outgoing.begin(), group.outgoing.end());
  }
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
  voting.insert(other.voting.begin(), other.voting.end());
  late.insert(other.late.begin(), other.late.end());
  is_settled &= other.is_settled;
  knows_all &= other.knows_all;
}

MembershipPlan plan_membership(const Catalogue& members, const ClusterFacts& facts,
                               MembershipPolicy policy) {
  return MembershipRound(members, facts, policy).run();
}

}  // namespace sluice::placement
