#include "tools/client/health.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>

#include "engine/client/statuses.h"
#include "tools/cli/sizes.h"
#include "tools/client/conditions.h"
#include "tools/client/damage_report.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/listener_health.h"
#include "tools/client/participation.h"
#include "tools/client/placement.h"
#include "tools/client/tolerance.h"
#include "wire/fitness.h"
#include "wire/placement_figures.h"

namespace sluice::tools {
namespace {

using Leaders = std::map<GroupId, client::Leader>;

/// How far a node is behind, in the groups where that is more than the rules allow. Few large
/// entries, or a few in each of many groups, show only in the time that it needs for them.
std::string lag_problem(const client::NodeStatus& node, const Leaders& leaders,
                        std::uint64_t lag_max) {
  std::vector<GroupId> behind;
  std::uint64_t most = 0;
  for (const client::GroupState& group : node.groups) {
    if (group.deleted || group.elsewhere) continue;
    const client::GroupState* const leader = leaders.at(group.group).row;
    if (leader == nullptr || group.durable_index >= leader->last_index) continue;
    const std::uint64_t lag = leader->last_index - group.durable_index;
    if (lag <= lag_max) continue;
    behind.push_back(group.group);
    most = std::max(most, lag);
  }
  if (behind.empty() && !vitals_of(node.figures).is_behind) return "";
  if (behind.empty()) {
    return fmt::format("{} is more than {} s behind its leaders, so it could not stand in for one",
                       name_of(node), Vitals::kBehindNs / 1'000'000'000);
  }
  return fmt::format("{} is up to {} entries behind its leaders, in {}", name_of(node), most,
                     groups_text(behind));
}

std::string directory_name(const client::NodeStatus& node, const client::DirectoryUse& directory) {
  return fmt::format("{} on {}", directory.path, name_of(node));
}

/// A disk is slow if the others do the same work much faster: each of them has the same entries to
/// write. What a node reports is the mean of its latest writes, so it changes slowly both ways. If
/// all are alike, the node's own figure decides, because one stall does not raise it.
std::string slow_disk_problem(const client::NodeStatus& node,
                              const std::vector<client::NodeStatus>& nodes) {
  constexpr std::uint64_t kSlowNs = 50'000'000;  // faster disks are fast enough for every cluster
  constexpr std::uint64_t kTimes = 10;
  if (node.space.write_ns < kSlowNs) return "";
  std::vector<std::uint64_t> others;
  for (const client::NodeStatus& other : nodes) {
    if (&other != &node && other.space.write_ns != 0) others.push_back(other.space.write_ns);
  }
  const auto middle = others.begin() + static_cast<std::ptrdiff_t>(others.size() / 2);
  std::ranges::nth_element(others, middle);
  const bool is_outrun = !others.empty() && node.space.write_ns >= kTimes * *middle;
  if (!is_outrun && node.figures.of(Figure::kDiskSlow) == 0) return "";
  const auto slowest = std::ranges::max_element(
      node.directories, {}, [](const client::DirectoryUse& each) { return each.space.write_ns; });
  return fmt::format("the disk of {} is slow: a write takes {:.0f} ms there{}",
                     node.directories.empty() ? name_of(node) : directory_name(node, *slowest),
                     ms_of(node.space.write_ns),
                     is_outrun ? fmt::format(", and {:.1f} ms on others", ms_of(*middle)) : "");
}

void judge_space(const std::string& name, const client::SpaceUse& space, const HealthRules& rules,
                 Health& health) {
  if (space.disk_full) {
    health.problems.push_back(fmt::format("the disk of {} is full", name));
  } else if (space.disk_percent >= rules.disk_percent_max) {
    health.problems.push_back(fmt::format(
        "the disk of {} is {} % full: trim logs, or free some space", name, space.disk_percent));
  }
}

void judge_disks(const std::vector<client::NodeStatus>& nodes, const HealthRules& rules,
                 Health& health) {
  for (const client::NodeStatus& node : nodes) {
    if (node.directories.empty()) judge_space(name_of(node), node.space, rules, health);
    for (const client::DirectoryUse& directory : node.directories)
      judge_space(directory_name(node, directory), directory.space, rules, health);
    if (const std::uint64_t count = node.figures.of(Figure::kGroupsThrottled);
        count != 0 && !node.space.disk_full) {
      health.problems.push_back(fmt::format(
          "{} throttles {} group{}, to leave room for compaction or snapshots: enlarge the disks, "
          "or delete data",
          name_of(node), count, count == 1 ? "" : "s"));
    }
    if (std::string slow = slow_disk_problem(node, nodes); !slow.empty())
      health.problems.push_back(std::move(slow));
  }
}

/// Why a node that answers takes no part, as far as it or another node knows.
std::string reason_apart(const client::NodeStatus& apart,
                         const std::vector<client::NodeStatus>& nodes) {
  for (const client::PeerState& peer : apart.peers) {
    if (peer.refusal.starts_with("this node "))
      return fmt::format(": node {} answers \"{}\"", peer.node.value(), peer.refusal);
    if (!peer.refusal.empty()) return ": " + peer.refusal;
  }
  for (const client::NodeStatus& node : nodes) {
    for (const client::PeerState& peer : node.peers)
      if (peer.node == apart.node && !peer.refusal.empty()) return ": " + peer.refusal;
  }
  return ": it waits for the other nodes of its --peer list";
}

/// The nodes that refuse each other, though both answer.
std::string refusal_problem(const client::NodeStatus& node) {
  std::string problem;
  for (const client::PeerState& peer : node.peers) {
    if (peer.refusal.empty()) continue;
    problem += fmt::format("{}{} has no connection to node {}: {}", problem.empty() ? "" : "; ",
                           name_of(node), peer.node.value(), peer.refusal);
  }
  return problem;
}

/// Among many groups, the rows are a sample. The next node must not stop before this one knows what
/// is committed in all of them.
std::string unchecked_problem(const client::NodeStatus& node) {
  const std::uint64_t all = node.figures.of(Figure::kGroupsLeaderless);
  const std::uint64_t own = all - std::min(all, node.figures.of(placed_figure::kAwaitingOthers));
  if (!node.is_selected || own == 0) return "";
  return fmt::format("{} does not know the state of {} yet", name_of(node), counted(own, "group"));
}

/// The node was asked for its figures, and has not answered.
bool withheld_figures(const client::NodeStatus& node) {
  return node.takes_part && node.access.known && node.figures.empty();
}

std::string problem_of(const client::NodeStatus& node, const std::vector<client::NodeStatus>& nodes,
                       const Leaders& leaders, std::uint64_t lag_max) {
  if (!node.reachable) return absence_problem(node, nodes);
  if (!node.takes_part)
    return fmt::format("{} takes no part in the cluster{}", name_of(node),
                       reason_apart(node, nodes));
  for (const std::string& problem :
       {refusal_problem(node), link_problem(node, nodes), lag_problem(node, leaders, lag_max),
        unchecked_problem(node)}) {
    if (!problem.empty()) return problem;
  }
  if (!withheld_figures(node)) return "";
  return fmt::format("{} did not answer in time, so its damage is not known", name_of(node));
}

}  // namespace

Health judge_health(const std::vector<client::NodeStatus>& nodes, const HealthRules& rules) {
  Health health;
  const std::vector<Outsider> outsiders = outsiders_of(nodes);
  const auto is_outside = [&](const client::NodeStatus& node) {
    return std::ranges::any_of(
        outsiders, [&](const Outsider& one) { return one.node == &node && one.is_of_all; });
  };
  const auto votes = [&](const client::NodeStatus& node) {
    return node.reachable && node.takes_part && !is_outside(node) &&
           (rules.voters.empty() ||
            std::ranges::find(rules.voters, node.node) != rules.voters.end());
  };
  const auto reached = static_cast<std::size_t>(std::ranges::count_if(nodes, votes));
  const std::size_t voters = rules.voters.empty() ? nodes.size() : rules.voters.size();
  if (reached <= voters / 2) {
    health.serves = false;
    health.problems.push_back(
        fmt::format("{} of {} voting nodes are reached: that is no majority", reached, voters));
  }
  const auto is_full = [](const client::NodeStatus& node) { return node.space.disk_full; };
  const auto full = static_cast<std::size_t>(
      std::ranges::count_if(nodes, [&](const auto& node) { return votes(node) && is_full(node); }));
  const auto writers = static_cast<std::size_t>(std::ranges::count_if(
      nodes, [&](const auto& node) { return votes(node) && admin::fitness_of(node).writes; }));
  if (reached > voters / 2 && reached - full <= voters / 2) {
    health.serves = false;
    health.problems.push_back("no majority has room for entries, so appends are refused");
  } else if (reached > voters / 2 && writers <= voters / 2) {
    health.serves = false;
    health.problems.push_back("no majority has a disk that writes, so appends wait");
  }
  const Placement where(nodes, rules.members);
  const Health placed = where.health();
  const auto add_placed = [&] {
    health.problems.insert(health.problems.end(), placed.problems.begin(), placed.problems.end());
  };
  health.serves &= placed.serves;
  if (!placed.serves) add_placed();
  judge_disks(nodes, rules, health);
  const Leaders leaders = client::leaders_of(nodes);
  std::vector<GroupId> leaderless;
  for (const auto& [group, leader] : leaders)
    if (!leader.is_served() && !where.is_led_by_removed(group)) leaderless.push_back(group);
  if (!leaderless.empty()) {
    health.serves = false;
    health.problems.push_back(groups_text(leaderless) + ": no leader, so appends wait");
  }
  for (const client::NodeStatus& node : nodes) {
    for (std::string& problem : damage_problems(node))
      health.problems.push_back(std::move(problem));
    for (NodeCondition& condition : conditions_of(node))
      health.problems.push_back(std::move(condition.problem));
  }
  // A problem of the cluster is mostly the cause, unless only the listeners fail.
  const Health listeners = judge_listeners(nodes);
  const bool come_first = health.serves && !listeners.serves;
  health.problems.insert(come_first ? health.problems.begin() : health.problems.end(),
                         listeners.problems.begin(), listeners.problems.end());
  health.serves &= listeners.serves;
  health.warnings = listeners.warnings;
  for (const Outsider& outsider : outsiders) {
    // If the node knows the reason itself, another line gives it.
    const client::NodeStatus& node = *outsider.node;
    if (node.takes_part && refusal_problem(node).empty() && !abstains(node))
      health.problems.push_back(outsider_text(outsider));
  }
  for (const client::NodeStatus& node : nodes) {
    const std::string problem = problem_of(node, nodes, leaders, rules.lag_max);
    if (!problem.empty()) health.problems.push_back(problem);
  }
  std::ranges::move(awaited_problems(nodes, rules.members), std::back_inserter(health.problems));
  if (placed.serves) add_placed();
  const Health tolerance = judge_tolerance(tolerances_of(nodes));
  std::ranges::copy(tolerance.problems, std::back_inserter(health.problems));
  std::ranges::copy(tolerance.warnings, std::back_inserter(health.warnings));
  if (std::string mix = FsyncPolicies(nodes, rules.members).mix(); !mix.empty())
    health.warnings.push_back(std::move(mix));
  return health;
}

}  // namespace sluice::tools
