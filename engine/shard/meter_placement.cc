// Meter: the figures about placed groups.
#include <algorithm>

#include "engine/placement/standing.h"
#include "engine/shard/cluster/orders.h"
#include "engine/shard/meter.h"
#include "wire/placement_figures.h"

namespace sluice::shard {
namespace {

bool leads_without_room(const raft::Raft& raft, bool is_own_disk_full) {
  if (raft.role() != raft::Role::kLeader) return false;
  const std::vector<NodeId>& voters = raft.configuration().configuration.voters;
  std::size_t full = 0, down = 0;
  for (const NodeId voter : voters) {
    const raft::Progress* const progress = raft.progress(voter);
    if (voter == raft.leader() || progress == nullptr) {
      full += is_own_disk_full;
    } else if (progress->link_up()) {
      full += progress->disk_full();
    } else {
      ++down;
    }
  }
  return full != 0 && 2 * (full + down) >= voters.size();
}

}  // namespace

/// Also adds the groups without a copy on this node to the general figures.
void Meter::read_placed_groups(Figures& figures) const {
  const placement::GroupJudge judge(nodes_for_placement(parts_.members));
  std::uint64_t placed = 0, unreported = 0, without_majority = 0, lacking = 0, in_one_zone = 0;
  std::uint64_t stuck = 0, awaiting = 0, elsewhere = 0, leaderless = 0;
  for (const auto& [id, report] : parts_.groups.whereabouts().reports) {
    if (parts_.groups.is_deleted(id)) continue;
    const group::Group* const group = parts_.groups.find(id);
    const bool is_here = group != nullptr && !group->is_hidden;
    const bool is_led = is_here ? group->raft.leader() != kNoNode || group->raft.at_rest()
                                : report.leader != kNoNode;
    elsewhere += group == nullptr;
    leaderless += !is_here && !is_led;
    awaiting += !is_led && (!is_here || !reaches_majority(*group));
    stuck += placement::is_stuck(report);
    if (!report.is_placed()) continue;
    const placement::Standing standing = judge.standing_of(report);
    ++placed;
    unreported += !report.is_heard();
    without_majority += standing.lacks_majority;
    lacking += standing.lacks_copies;
    in_one_zone += standing.is_in_one_zone;
  }
  figures.add(Figure::kGroups, elsewhere);
  figures.add(Figure::kGroupsAlways, elsewhere);  // it acknowledges nothing of them
  figures.add(Figure::kGroupsLeaderless, leaderless);
  figures.add(placed_figure::kGroups, placed);
  figures.add(placed_figure::kUnreported, unreported);
  figures.add(placed_figure::kWithoutMajority, without_majority);
  figures.add(placed_figure::kLackingCopies, lacking);
  figures.add(placed_figure::kInOneZone, in_one_zone);
  figures.add(placed_figure::kMovesStuck, stuck);
  figures.add(placed_figure::kAwaitingOthers, awaiting);
}

bool Meter::reaches_majority(const group::Group& group) const {
  const auto has_one = [this](const std::vector<NodeId>& voters) {
    const auto reached =
        std::ranges::count_if(voters, [this](NodeId node) { return parts_.members.reaches(node); });
    return voters.empty() || 2 * reached > std::ssize(voters);
  };
  const raft::Configuration& members = group.raft.configuration().configuration;
  return has_one(members.voters) && has_one(members.outgoing);
}

void Meter::read_share(Figures& figures) const {
  const NodeId self = parts_.options.identity.node;
  placement::Share share;
  for (const auto& [id, report] : parts_.groups.whereabouts().reports) share.add(report, self);
  figures.add(placed_figure::kCopies, share.groups);
  figures.add(placed_figure::kMovesIn, share.moves_in);
  const catalogue::Catalogue& members = *parts_.members.catalogue();
  const catalogue::Member* const own = members.find(self);
  figures.add(
      placed_figure::kDrained,
      members.was_removed(self) || (own != nullptr && own->fill == catalogue::Fill::kDrained));
  // No alert needs the rest, so other clusters save these series.
  if (!parts_.options.node->placement.is_used()) return;
  figures.add(placed_figure::kBytes, share.bytes);
  figures.add(placed_figure::kMovesOut, share.moves_out);
  figures.add(placed_figure::kBytesLeft, share.bytes_left);
  std::uint64_t without_room = 0;
  for (const group::Group* const group : parts_.groups.tally().open_groups())
    without_room += !group->deleted && leads_without_room(group->raft, parts_.commit.full());
  figures.add(placed_figure::kWithoutRoom, without_room);
}

}  // namespace sluice::shard
