#include "engine/upkeep/cluster_clock.h"

#include <algorithm>
#include <vector>

#include "engine/raft/quorum.h"

namespace sluice::upkeep {
namespace {

bool agree(std::uint64_t a, std::uint64_t b) {
  return (a > b ? a - b : b - a) <= ClusterClock::kErrorNsMax;
}

}  // namespace

void ClusterClock::look(std::span<const NodeId> voters, std::uint64_t wall_ns,
                        std::uint64_t steady_ns) {
  std::vector<std::uint64_t> clocks;
  for (const NodeId voter : voters) {
    const auto heard = heard_.find(voter);
    if (voter == self_) {
      clocks.push_back(wall_ns);
    } else if (heard != heard_.end() && steady_ns - heard->second.steady_ns <= kHeardNsMax) {
      clocks.push_back(heard->second.wall_ns + (steady_ns - heard->second.steady_ns));
    }
  }
  steady_ns_ = steady_ns;
  error_ns_ = 0;
  earliest_ns_.reset();
  stamp_offset_ns_ = std::max(wall_ns, clocks.empty() ? 0 : std::ranges::max(clocks)) - steady_ns;
  const std::size_t quorum = raft::quorum_size(voters.size());
  if (clocks.size() < quorum) return;

  // Of clocks in order, any majority that stands together has this one.
  std::ranges::sort(clocks, std::ranges::greater{});
  const std::uint64_t middle_ns = clocks[quorum - 1];
  std::erase_if(clocks, [&](std::uint64_t clock) { return !agree(clock, middle_ns); });
  if (clocks.size() < quorum) return;
  earliest_ns_ = clocks.back();
  if (!agree(wall_ns, middle_ns)) error_ns_ = static_cast<std::int64_t>(wall_ns - middle_ns);
  stamp_offset_ns_ = (error_ns_ == 0 ? wall_ns : middle_ns) - steady_ns;

  const std::uint64_t offset_ns = middle_ns - steady_ns;
  const auto ahead_ns = static_cast<std::int64_t>(offset_ns - offset_ns_.value_or(offset_ns));
  if (ahead_ns > static_cast<std::int64_t>(kErrorNsMax)) {
    if (jumps_.size() == kJumpsMax) {
      jumps_[1].ahead_ns += jumps_[0].ahead_ns;  // it counts for longer then
      jumps_.erase(jumps_.begin());
    }
    jumps_.push_back({steady_ns, static_cast<std::uint64_t>(ahead_ns)});
  }
  offset_ns_ = offset_ns;
}

std::optional<std::uint64_t> ClusterClock::time_for(std::uint64_t age_ns) const {
  if (!earliest_ns_) return std::nullopt;
  std::uint64_t ahead_ns = 0;
  for (const Jump& jump : jumps_) {
    if (steady_ns_ - jump.steady_ns < age_ns) ahead_ns += jump.ahead_ns;
  }
  const std::uint64_t now_ns = *earliest_ns_ - std::min(*earliest_ns_, ahead_ns);
  return now_ns - std::min(now_ns, pauses_.paused_ns(age_ns, now_ns));
}

}  // namespace sluice::upkeep
