#include "tools/client/placement.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/catalogue/catalogue.h"
#include "engine/placement/round.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/conditions.h"
#include "tools/client/participation.h"

namespace sluice::tools {

Placement::Placement(const std::vector<client::NodeStatus>& nodes,
                     const std::vector<client::Member>& members)
    : members_(members) {
  for (const client::NodeStatus& node : nodes) take_reports(node);
  if (!is_used()) return;
  for (const client::NodeStatus& node : nodes) {
    for (const client::GroupState& group : node.groups) {
      if (group.deleted) reports_.erase(group.group);
    }
    if (members.empty()) add_node({node.node, node.address}, nodes);
  }
  for (const client::Member& member : members) {
    if (member.state != client::Member::State::kRemoved) add_node(member, nodes);
  }
  if (!members.empty() && nodes_.size() <= catalogue::kLargeMembersMax) foresee_moves();
}

void Placement::take_reports(const client::NodeStatus& node) {
  const auto rank = [](const GroupReport& report) {
    return std::tuple(report.stamp, report.leader != kNoNode, report.commit_index);
  };
  for (const GroupReport& report : node.reports) {
    GroupReport& known = reports_.try_emplace(report.group, report).first->second;
    if (rank(report) > rank(known)) known = report;
  }
}

void Placement::add_node(const client::Member& member,
                         const std::vector<client::NodeStatus>& answers) {
  const auto answer = std::ranges::find_if(answers, [&](const client::NodeStatus& node) {
    return node.node == member.node && node.reachable && node.takes_part;
  });
  placement::Node node{member.node, member.zone, member.takes_placed, answer != answers.end()};
  if (node.is_up) {
    node.disk_bytes = answer->disk_bytes;
    node.free_bytes = answer->disk_free_bytes;
  }
  nodes_.push_back(node);
  node.is_up = node.is_up && admin::fitness_of(*answer).writes;
  writers_.push_back(node);
}

/// The planner keeps no queue that one could ask for. The same reports give the same plan,
/// except where the planner's memory counts: for full disks, and in a long search for swaps.
void Placement::foresee_moves() {
  placement::Round round(nodes_);
  for (const auto& [id, report] : reports_) round.add(report);
  for (const placement::Node& node : nodes_) round.expect_freed(node.id, node.disk_bytes);
  placement::Plan plan = round.finish();
  has_plans_ = !plan.unsearched && (!plan.orders.empty() || plan.postponed != 0);
  blocked_ = std::move(plan.blocked);
}

const GroupReport* Placement::placed(GroupId group) const {
  const auto found = reports_.find(group);
  return found != reports_.end() && found->second.is_placed() ? &found->second : nullptr;
}

placement::Share Placement::share_of(NodeId node) const {
  placement::Share share;
  for (const auto& [id, report] : reports_) share.add(report, node);
  return share;
}

bool Placement::is_led_by_removed(GroupId group) const {
  const GroupReport* const report = placed(group);
  return report != nullptr && report->leader != kNoNode &&
         std::ranges::count(nodes_, report->leader, &placement::Node::id) == 0;
}

Health Placement::health() const {
  const placement::GroupJudge by_answers(nodes_), by_disks(writers_);
  std::vector<GroupId> unreported, without_majority, without_room, lacking, in_one_zone;
  std::map<std::string, std::vector<GroupId>> stuck;
  for (const auto& [id, report] : reports_) {
    if (placement::is_stuck(report)) stuck[move_text(report)].push_back(id);
    if (!report.is_placed() && report.move == MoveState::kNone) continue;
    const placement::Standing standing = by_answers.standing_of(report);
    if (!report.is_heard()) {
      unreported.push_back(id);
    } else if (standing.lacks_majority) {
      without_majority.push_back(id);
    } else if (by_disks.standing_of(report).lacks_majority) {
      without_room.push_back(id);
    } else if (standing.lacks_copies) {
      lacking.push_back(id);
    }
    if (standing.is_in_one_zone) in_one_zone.push_back(id);
  }
  Health result;
  result.serves = unreported.empty() && without_majority.empty() && without_room.empty();
  const auto add = [&](const std::vector<GroupId>& groups, const std::string& problem) {
    if (!groups.empty()) result.problems.push_back(groups_text(groups) + ": " + problem);
  };
  add(without_majority, "no majority of the voters is reached. 'sluice group list' names them");
  add(unreported, "no report from a leader. Start the nodes that are down");
  add(without_room, "no majority of the voters has a disk that takes entries");
  add(lacking, "too few copies. If a node is down, start it, or run 'sluice member remove'");
  add(in_one_zone, "one zone has a majority of the voters");
  for (const auto& [why, groups] : stuck) add(groups, "the move is stuck: " + why);
  add(blocked_, "the move is stuck: " + blocked_text());
  return result;
}

std::string Placement::shares_text() const {
  std::vector<std::vector<std::string>> rows{
      {"NODE", "ZONE", "FILL", "PLACED", "BYTES", "DISK", "MOVES IN", "MOVES OUT", "TO COPY"}};
  for (const client::Member& member : members_) {
    const placement::Share share = share_of(member.node);
    const auto node = std::ranges::find(nodes_, member.node, &placement::Node::id);
    const bool is_removed = node == nodes_.end();
    if (is_removed && share.groups == 0) continue;
    rows.push_back({std::to_string(member.node.value()), member.zone.empty() ? "-" : member.zone,
                    is_removed ? "removed" : fill_text(member), std::to_string(share.groups),
                    rounded_size(share.bytes),
                    is_removed || node->disk_bytes == 0
                        ? "-"
                        : fmt::format("{}% of {}", 100 - node->free_bytes * 100 / node->disk_bytes,
                                      rounded_size(node->disk_bytes)),
                    std::to_string(share.moves_in), std::to_string(share.moves_out),
                    rounded_size(share.bytes_left)});
  }
  return table_text(rows);
}

Json Placement::share_json(NodeId node) const {
  const placement::Share share = share_of(node);
  Json json;
  json["groups"] = share.groups;
  json["bytes"] = share.bytes;
  json["moves_in"] = share.moves_in;
  json["moves_out"] = share.moves_out;
  json["bytes_left"] = share.bytes_left;
  return json;
}

std::string nodes_text(const std::vector<NodeId>& nodes) {
  std::string text;
  for (const NodeId node : nodes)
    text += fmt::format("{}{}", text.empty() ? "" : ",", node.value());
  return text;
}

std::string move_text(const GroupReport& report) {
  if (report.leader == kNoNode) return "the group has no leader";
  const std::uint32_t node = report.waits_for.value();
  switch (report.move) {
    case MoveState::kNone:
      return "it waits for its turn";
    case MoveState::kCopying:
      return fmt::format("node {} copies the log", node);
    case MoveState::kBase:
      return fmt::format("node {} copies the compacted part of the log", node);
    case MoveState::kUnreachable:
      return fmt::format("node {} cannot be reached", node);
    case MoveState::kNoSpace:
      return fmt::format("the disk of node {} is full", node);
    case MoveState::kUnfit:
      return fmt::format("node {} takes no placed groups", node);
    case MoveState::kChanging:
      break;
  }
  return "the voters change";
}

std::string blocked_text() {
  return fmt::format(
      "no other node is up, takes placed groups, and would stay below {} % of its disk",
      placement::kTargetPercentMax);
}

const char* fill_text(const client::Member& member) {
  return member.takes_placed ? "yes" : member.is_drained ? "drained" : "no";
}

}  // namespace sluice::tools
