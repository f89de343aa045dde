#include "engine/shard/cluster/departure.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/placement/arrival.h"
#include "wire/feature_set.h"

namespace sluice::shard {

void Departure::look() {
  constexpr std::uint64_t kLookNs = 100'000'000;
  VitalsBoard& board = options_.node->vitals;
  if (!board.is_asked_to_stop() || board.may_stop()) return;
  const std::uint64_t now_ns = io_.now_ns();
  if (deadline_ns_ == 0) deadline_ns_ = now_ns + kWaitNsMax;
  if (now_ns >= deadline_ns_ || !may_be_relieved()) return board.allow_stop();
  if (now_ns >= next_ns_) {
    next_ns_ = now_ns + groups_.pause_of_scan_ns(kLookNs);
    awaits_relief_ = is_held_back();
    board.set_relieved(options_.shard, !awaits_relief_);
  }
  if (options_.shard == ShardId(0) && board.of_node().awaits_relief) report();
  if (board.are_all_relieved()) board.allow_stop();
}

/// Before the upgrade, the leader may be of a version that relieves nobody.
bool Departure::may_be_relieved() const {
  const auto fails = [this](const auto& link) {
    return !fitness_of(fitness_.of(link->peer())).works;
  };
  return membership_.is_on() && !membership_.sees_pause() && members_.is_admitted() &&
         groups_.is_active(kGroupConfig) && fitness_.works_with_majority() &&
         std::ranges::any_of(members_.links().all(), fails);
}

bool Departure::is_held_back() const {
  const placement::ArrivalJudge judge(
      *members_.catalogue(), [this](NodeId node) { return fitness_.of(node); },
      /*is_automatic=*/true);
  const NodeId self = options_.identity.node;
  return std::ranges::any_of(groups_.all(), [&](const auto& group) {
    const raft::Raft& raft = group->raft;
    return !group->deleted && !group->is_hidden &&
           (judge.holds_back(self, raft.committed_configuration().configuration) ||
            judge.holds_back(self, raft.configuration().configuration));
  });
}

void Departure::report() {
  if (std::exchange(is_reported_, true)) return;
  reporter_.tell_now({Notice::Level::kInfo, "stopping",
                      "a quorum depends on this node, because another one is absent: waits up to " +
                          std::to_string(kWaitNsMax / 1'000'000'000) +
                          " s until a spare has taken that one's place"});
}

}  // namespace sluice::shard
