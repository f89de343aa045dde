#include "engine/placement/arrival.h"

#include <algorithm>
#include <utility>

#include "engine/placement/full_nodes.h"

namespace sluice::placement {

using catalogue::Member;

bool has_successor(const catalogue::Catalogue& members, NodeId node) {
  const Member* const own = members.find(node);
  return own != nullptr && own->state != catalogue::State::kRemoved && own->successor != kNoNode &&
         !members.was_removed(own->successor);
}

ArrivalJudge::ArrivalJudge(const catalogue::Catalogue& members,
                           std::function<Vitals(NodeId)> vitals, bool is_automatic)
    : members_(members),
      voters_(members.with(catalogue::State::kVoter)),
      vitals_(std::move(vitals)),
      is_automatic_(is_automatic) {}

Prospect ArrivalJudge::of(const raft::Configuration& group, bool is_led) const {
  if (!is_led) return Prospect::kAwaited;
  const auto spares =
      static_cast<std::size_t>(std::ranges::count_if(members_.members, [&](const Member& each) {
        return is_automatic_ && may_take(each) && !group.has_voter(each.node);
      }));
  const auto is_replaced = [this](NodeId node) { return this->is_replaced(node); };
  const bool may_replace = spares != 0 && (std::ranges::any_of(group.voters, is_replaced) ||
                                           std::ranges::any_of(voters_, is_replaced));
  const bool may_add = group.voters.size() < catalogue::kSafeVoters &&
                       group.voters.size() + spares >= catalogue::kSafeVoters;
  return of(group.voters, group.outgoing, voters_, may_replace || may_add);
}

Prospect ArrivalJudge::of(const GroupReport& report) const {
  if (!report.is_heard() || report.leader == kNoNode) return Prospect::kAwaited;
  const auto is_target = [&](const Member& each) {
    if (!may_take(each) || std::ranges::count(report.voters, each.node) != 0) return false;
    const Vitals node = vitals_(each.node);
    const std::uint64_t used_bytes = node.disk_bytes - std::min(node.room_bytes, node.disk_bytes);
    return node.disk_bytes == 0 ||
           used_bytes + report.size_bytes <= node.disk_bytes / 100 * kTargetPercentMax;
  };
  const auto is_replaced = [this](NodeId node) { return this->is_replaced(node); };
  const bool may_replace = (std::ranges::any_of(report.voters, is_replaced) ||
                            std::ranges::any_of(report.wish, is_replaced)) &&
                           std::ranges::any_of(members_.members, is_target);
  return of(report.voters, report.outgoing, report.wish, may_replace);
}

Prospect ArrivalJudge::of(Ids voters, Ids outgoing, Ids wanted, bool may_improve) const {
  const auto survives = [this](Ids nodes) {
    return nodes.empty() || counting(nodes) > nodes.size() / 2 + 1;
  };
  if (survives(voters) && survives(outgoing) && survives(wanted)) return Prospect::kSettled;
  if (!outgoing.empty() || counting(wanted) > counting(voters)) return Prospect::kUnderWay;
  return may_improve ? Prospect::kAwaited : Prospect::kSettled;
}

bool ArrivalJudge::holds_back(NodeId node, const raft::Configuration& group) const {
  const auto holds = [&](Ids voters) {
    const auto works = [this](NodeId each) { return fitness_of(vitals_(each)).works; };
    const auto is_spare = [&](const Member& each) {
      return std::ranges::count(voters, each.node) == 0 && may_take(each);
    };
    return std::ranges::count(voters, node) != 0 &&
           std::ranges::count_if(voters, works) == std::ssize(voters) / 2 + 1 &&
           std::ranges::any_of(voters, [this](NodeId each) { return is_replaced(each); }) &&
           std::ranges::any_of(members_.members, is_spare);
  };
  return holds(group.voters) || holds(group.outgoing) ||
         holds(group.is_placed() ? group.wish->voters : voters_);
}

std::size_t ArrivalJudge::counting(Ids nodes) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      nodes, [this](NodeId node) { return fitness_of(vitals_(node)).counts; }));
}

/// True if the cluster takes the node's votes and replicas away without an operator.
bool ArrivalJudge::is_replaced(NodeId node) const {
  if (fitness_of(vitals_(node)).works) return false;
  const Member* const member = members_.find(node);
  return member == nullptr || member->state == catalogue::State::kRemoved ||
         (is_automatic_ && !member->in_maintenance);
}

bool ArrivalJudge::may_take(const Member& member) const {
  const bool is_filled_soon = is_automatic_ && member.state != catalogue::State::kRemoved &&
                              member.fill != catalogue::Fill::kDrained;
  return (member.is_fit() || is_filled_soon) && !member.in_maintenance &&
         fitness_of(vitals_(member.node)).may_grow;
}

}  // namespace sluice::placement
