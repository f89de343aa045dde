#include "engine/serving/in_sync.h"

#include <algorithm>
#include <cstddef>
#include <iterator>

namespace sluice::serving {
namespace {
constexpr std::uint64_t kCopiesWaitNs = 5'000'000'000;
}

std::uint32_t copies_of(const raft::Raft& raft, Index index) {
  if (raft.role() != raft::Role::kLeader) return 0;
  const auto has_it = [&](NodeId voter) {
    return (voter == raft.leader() ? raft.durable_index()
                                   : raft.progress(voter)->counted_index()) >= index;
  };
  return static_cast<std::uint32_t>(
      std::ranges::count_if(raft.configuration().configuration.voters, has_it));
}

std::uint8_t count_able_voters(const raft::Raft& leader) {
  const auto is_able = [&](NodeId voter) {
    const raft::Progress* const follower = leader.progress(voter);
    return follower == nullptr || (follower->link_up() && !follower->disk_full());
  };
  return static_cast<std::uint8_t>(
      std::ranges::count_if(leader.configuration().configuration.voters, is_able));
}

/// A copy has the owner of its source, and its cluster may be smaller.
bool InSync::needs_more_than_commit(const group::Group& group) {
  const std::size_t majority = group.raft.configuration().configuration.voters.size() / 2 + 1;
  return group.config.owner.copies_min > majority &&
         !group.producers.is_claimed_by_copy(group::kWholeLog);
}

bool InSync::can_reach(const group::Group& led) {
  return count_able_voters(led.raft) >= led.config.owner.copies_min;
}

void InSync::hold(group::Group& group, const ClientRef& client, const wire::AppendResult& result,
                  Index last, std::uint64_t now_ns) {
  held_[group.id].push_back({client, result, last, now_ns + kCopiesWaitNs});
  on_copies(group);
}

void InSync::on_copies(group::Group& group) {
  const auto found = held_.find(group.id);
  if (found == held_.end()) return;
  Ring<Held>& held = found->second;
  while (!held.empty()) {
    if (group.raft.role() != raft::Role::kLeader) {
      release_oldest(held, Errc::kLeadershipLost, group.raft.leader());
    } else if (copies_of(group.raft, held.front().last) >= group.config.owner.copies_min) {
      release_oldest(held, Errc::kOk, kNoNode);
    } else {
      group.awaits_copies = true;
      return;
    }
  }
}

void InSync::tick(std::uint64_t now_ns) {
  for (auto next = held_.begin(); next != held_.end();) {
    Ring<Held>& held = next->second;
    while (!held.empty() && held.front().give_up_ns <= now_ns)
      release_oldest(held, Errc::kTimeout, kNoNode);
    next = held.empty() ? held_.erase(next) : std::next(next);
  }
}

void InSync::release_oldest(Ring<Held>& held, Errc code, NodeId leader) {
  const wire::AppendResult& ok = held.front().result;
  reply_(held.front().client,
         code == Errc::kOk
             ? ok
             : wire::AppendResult(ok.request_id(), ok.first_index(), ok.term(), 0u, ok.offset(),
                                  ok.count(), leader.value(), static_cast<std::uint16_t>(code), 0));
  held.pop_front();
}

}  // namespace sluice::serving
