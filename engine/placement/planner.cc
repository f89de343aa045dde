#include "engine/placement/planner.h"

#include <algorithm>
#include <utility>

#include "engine/placement/round.h"

namespace sluice::placement {
namespace {

/// While nothing moves, a cluster with many groups looks less often: 65,536 every 13 seconds.
constexpr std::uint64_t kIdlePauseNsPerGroup = 200'000;

/// A group that is lost must not stop the balancing of the others for longer than this.
constexpr std::uint64_t kUnheardNsMax = 600 * Planner::kPauseNs;

GroupReport as_ordered(GroupReport report, const MoveOrder& order) {
  report.wish = order.voters;
  report.move = MoveState::kChanging;
  return report;
}

/// A round keeps no lists of nodes, and does not know the removed ones.
void add_former_wishes(std::vector<Move>& moves,
                       const std::function<void(const Planner::Visit&)>& reports) {
  if (moves.empty()) return;
  std::map<GroupId, Move*> by_group;
  for (Move& move : moves) by_group[move.group] = &move;
  reports([&](const GroupReport& report) {
    if (const auto found = by_group.find(report.group); found != by_group.end())
      found->second->former = report.wish;
  });
}

}  // namespace

std::vector<Move> Planner::plan(std::uint64_t now_ns, const std::vector<Node>& nodes,
                                const std::function<void(const Visit&)>& reports) {
  std::erase_if(sent_, [&](const auto& each) { return now_ns >= each.second.time_ns + kOrderNs; });
  const Waits before = std::exchange(waits_, {});
  Round round(nodes);
  std::uint64_t groups = 0;
  reports([&](const GroupReport& report) {
    ++groups;
    if (!report.is_heard()) {
      const std::pair key(report.group, kNoNode);
      waits_[key] = before.contains(key) ? before.at(key) : now_ns;
      if (now_ns >= waits_[key] + kUnheardNsMax) return;
    }
    const NodeId failed = failed_in(report, before, now_ns);
    const auto sent = sent_.find(report.group);
    const bool is_on_its_way = sent != sent_.end() && sent->second.order.based_on == report.stamp;
    is_on_its_way ? round.add(as_ordered(report, sent->second.order)) : round.add(report, failed);
  });
  Plan result = round.finish();
  add_former_wishes(result.orders, reports);
  for (const MoveOrder& order : result.orders) sent_[order.group] = {order, now_ns};
  const bool is_idle = sent_.empty() && result.postponed == 0;
  next_ns_ = now_ns + std::max(kPauseNs, is_idle ? groups * kIdlePauseNsPerGroup : 0);
  return std::move(result.orders);
}

NodeId Planner::failed_in(const GroupReport& report, const Waits& before, std::uint64_t now_ns) {
  if (report.move == MoveState::kNoSpace) return report.waits_for;
  if (report.move != MoveState::kUnreachable) return kNoNode;
  const std::pair key(report.group, report.waits_for);
  const auto known = before.find(key);
  const std::uint64_t since_ns = waits_[key] = known != before.end() ? known->second : now_ns;
  return now_ns >= since_ns + kPatienceNs ? report.waits_for : kNoNode;
}

}  // namespace sluice::placement
