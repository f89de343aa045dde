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
  auto tried_before = std::exchange(tried_, {});
  Round round(nodes, search_from_);
  std::uint64_t groups = 0;
  reports([&](const GroupReport& report) {
    ++groups;
    if (auto tried = tried_before.extract(report.group);
        tried && tried.mapped().stamp == report.stamp)
      tried_.insert(std::move(tried));
    if (!report.is_heard()) {
      const std::pair key(report.group, kNoNode);
      waits_[key] = before.contains(key) ? before.at(key) : now_ns;
      if (now_ns >= waits_[key] + kUnheardNsMax) return;
    }
    const NodeId failed = failed_in(report, before, now_ns);
    const auto sent = sent_.find(report.group);
    const bool is_on_its_way = sent != sent_.end() && sent->second.order.based_on == report.stamp;
    const auto add = [&](const GroupReport& expected, NodeId given_up) {
      freed_space_.see(expected, now_ns);
      round.add(expected, given_up);
    };
    is_on_its_way ? add(as_ordered(report, sent->second.order), kNoNode) : add(report, failed);
  });
  freed_space_.update(nodes, now_ns);
  for (const Node& node : nodes) round.expect_freed(node.id, freed_space_.awaited_bytes(node.id));
  Plan result = round.finish();
  search_from_ = result.unsearched.value_or(search_from_);
  add_former_wishes(result.orders, reports);
  for (Move& move : result.orders) {
    sent_[move.group] = {move, now_ns};
    freed_space_.note(move, nodes);
    Tried& tried = tried_[move.group];
    tried.stamp = move.based_on;
    move.is_repeated = !tried.voters.insert(move.voters).second;
  }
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
