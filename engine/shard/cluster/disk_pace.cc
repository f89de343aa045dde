#include "engine/shard/cluster/disk_pace.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <limits>

#include "engine/raft/quorum.h"
#include "engine/shard/common/units.h"

namespace sluice::shard {

void DiskPace::look(const storage::DiskTimes& times, bool is_blocked, bool is_full,
                    std::uint64_t passed_ticks) {
  own_ = {notable_ms(times.flush_ns), notable_ms(times.wait_ns)};
  is_slow_ = times.write_ns >= (is_slow_ ? storage::kSlowWriteNs / 2 : storage::kSlowWriteNs);
  const std::uint64_t usual_ns =
      std::min(std::max(times.flush_ns, times.write_ns), storage::FlushTime::kNsMax);
  const std::uint64_t usual_ticks =
      usual_ns >= storage::kSlowWriteNs ? 2 * usual_ns / kNsPerMs / options_.tick_ms : 0;
  blocked_ticks_ = is_blocked ? blocked_ticks_ + passed_ticks : 0;
  overdue_ticks_ = blocked_ticks_ - std::min(blocked_ticks_, usual_ticks);
  const std::uint64_t patience_ms = std::max(1'000ull, 3ull * options_.election_ms);
  is_hung_ = overdue_ticks_ * options_.tick_ms >= patience_ms && !is_full;
}

/// So a cluster with fast disks sends no times, and looks none up.
std::uint32_t DiskPace::notable_ms(std::uint64_t ns) const {
  const std::uint64_t ms =
      std::min<std::uint64_t>(ns / kNsPerMs, std::numeric_limits<std::uint32_t>::max());
  return ms * raft::Flushes::kOfElection > options_.election_ms ? static_cast<std::uint32_t>(ms)
                                                                : 0;
}

void DiskPace::hear(NodeId peer, replication::Lane lane, Times times) {
  on_link_down(peer, lane);
  constexpr auto kFlushMsMax = static_cast<std::uint32_t>(storage::FlushTime::kNsMax / kNsPerMs);
  times.flush_ms = std::min(times.flush_ms, kFlushMsMax);
  links_.insert(std::ranges::upper_bound(links_, peer, {}, &Link::peer), {peer, lane, times});
  if (times != Times{}) ++slow_links_;
}

void DiskPace::on_link_down(NodeId peer, replication::Lane lane) {
  const auto link = std::ranges::find_if(
      links_, [&](const Link& each) { return each.peer == peer && each.lane == lane; });
  if (link == links_.end()) return;
  if (link->times != Times{}) --slow_links_;
  links_.erase(link);
}

const DiskPace::Times* DiskPace::times_of(NodeId node, GroupId group) const {
  if (node == options_.self) return &own_;
  for (const Link& link : std::ranges::equal_range(links_, node, {}, &Link::peer)) {
    if (link.lane.carries(group)) return &link.times;
  }
  return nullptr;
}

raft::Flushes DiskPace::of_voters(GroupId group, const raft::Configuration& members) const {
  const raft::Flushes voters = of_set(group, members.voters);
  if (!members.joint()) return voters;
  const raft::Flushes outgoing = of_set(group, members.outgoing);
  return {std::max(voters.majority_ticks, outgoing.majority_ticks),
          std::max(voters.slowest_ticks, outgoing.slowest_ticks)};
}

/// A voter that is not connected cannot help this node, so the completed flushes are those of the
/// others. But it may be well, and do better with other nodes. So an operation that may never end
/// counts only if no majority can be faster even with that voter.
raft::Flushes DiskPace::of_set(GroupId group, std::span<const NodeId> voters) const {
  std::array<std::uint32_t, raft::kVotersMax> completed{}, awaited{};
  std::size_t connected = 0;
  for (const NodeId voter : voters) {
    const Times* const times = times_of(voter, group);
    if (times == nullptr) continue;
    completed[connected] = times->flush_ms;
    awaited[connected++] = std::max(times->flush_ms, times->wait_ms);
  }
  const std::size_t middle = voters.size() / 2;
  if (connected <= middle) return {};
  const auto of_majority = [middle](std::span<std::uint32_t> times) {
    std::ranges::nth_element(times, times.begin() + static_cast<std::ptrdiff_t>(middle));
    return times[middle];
  };
  const std::uint32_t majority_ms = std::max(of_majority(std::span(completed).first(connected)),
                                             of_majority(std::span(awaited).first(voters.size())));
  return {majority_ms / options_.tick_ms,
          std::max(majority_ms, std::ranges::max(completed)) / options_.tick_ms};
}

}  // namespace sluice::shard
