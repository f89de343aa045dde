#include "tools/client/group_list.h"

#include <algorithm>
#include <vector>

#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/placement.h"

namespace sluice::tools {
namespace {

/// What the group's own rule says: "10GiB 7d", "default".
std::string own_retention_text(const Retention& rule) {
  if (rule == Retention{}) return "default";
  const auto part = [](std::uint64_t limit, std::string (*text)(std::uint64_t)) -> std::string {
    if (limit == Retention::kAll) return "all";
    return limit == Retention::kAsConfigured ? "default" : text(limit);
  };
  return part(rule.bytes, size_text) + " " + part(rule.age_ns, age_text);
}

Json node_numbers(const std::vector<NodeId>& nodes) {
  Json list = Json::array();
  for (const NodeId node : nodes) list.push_back(node.value());
  return list;
}

class GroupList {
 public:
  GroupList(const AllNodes& all, bool only_moves)
      : placement_(all.nodes, all.members),
        policies_(all.nodes, all.members),
        groups_(client::merge_groups(all.nodes)) {
    for (const client::Member& member : all.members) {
      if (!member.takes_placed) leaving_.push_back(member.node);
    }
    if (only_moves) std::erase_if(groups_, [&](const auto& one) { return !move_of(one.group); });
  }

  [[nodiscard]] std::string groups_table() const {
    std::vector<std::vector<std::string>> rows{
        {"GROUP", "LEADER", "FIRST", "LAST", "SIZE", "RETAINED"}};
    if (placement_.is_used()) rows.back().emplace_back("NODES");
    const bool has_demands = policies_.has_demands();
    if (has_demands) rows.back().emplace_back("FSYNC");
    for (const client::GroupState& group : groups_) {
      const std::uint32_t leader = group.leader.value();
      rows.push_back(
          {std::to_string(group.group.value()), leader == 0 ? "none" : std::to_string(leader),
           std::to_string(group.first_index.value()), std::to_string(group.commit_index.value()),
           size_text(group.size_bytes), own_retention_text(group.retention)});
      if (!is_known(group)) std::fill(rows.back().begin() + 2, rows.back().end(), "?");
      if (placement_.is_used()) rows.back().push_back(place_text(group));
      if (has_demands) rows.back().push_back(fsync_text(group.group));
    }
    return table_text(rows);
  }

  [[nodiscard]] std::string moves_table() const {
    std::vector<std::vector<std::string>> rows{{"GROUP", "NODES", "TO", "TO COPY", "STATE"}};
    for (const client::GroupState& group : groups_) {
      const GroupReport& report = placement_.reports().at(group.group);
      rows.push_back({std::to_string(group.group.value()), nodes_text(report.voters),
                      !has_begun(report)   ? "-"
                      : report.is_placed() ? nodes_text(report.wish)
                                           : "all",
                      rounded_size(bytes_left(report)), state_of(report)});
    }
    return groups_.empty() ? "no group moves\n" : table_text(rows);
  }

  [[nodiscard]] std::string json() const {
    Json list = Json::array();
    for (const client::GroupState& group : groups_) {
      const auto known = [&](std::uint64_t value) {
        return is_known(group) ? Json(value) : Json();
      };
      Json& one = list.emplace_back();
      one["group"] = group.group.value();
      one["leader_id"] = group.leader.value();
      one["first_index"] = known(group.first_index.value());
      one["commit_index"] = known(group.commit_index.value());
      one["log_bytes"] = known(group.size_bytes);
      if (const GroupPolicy* const own = policies_.of(group.group)) {
        one["fsync"] = policy_text(own->policy);
        one["fsync_source"] = own->source_name();
      }
      if (const GroupReport* const report = placement_.placed(group.group)) {
        one["nodes"] = report->is_heard() ? node_numbers(report->voters) : Json();
        one["pinned"] = report->pinned;
      }
      if (const GroupReport* const report = move_of(group.group)) {
        one["move"]["to"] = has_begun(*report) ? node_numbers(report->wish) : Json();
        one["move"]["bytes_left"] = bytes_left(*report);
        one["move"]["state"] = state_of(*report);
      }
    }
    return list.dump() + "\n";
  }

 private:
  static bool is_known(const client::GroupState& group) {
    return !group.elsewhere || group.term != Term{};
  }
  static bool has_begun(const GroupReport& report) { return report.move != MoveState::kNone; }
  static std::uint64_t bytes_left(const GroupReport& report) {
    return has_begun(report) ? report.bytes_left : report.size_bytes;
  }

  /// Returns nullptr if the group stays where it is.
  [[nodiscard]] const GroupReport* move_of(GroupId group) const {
    const auto found = placement_.reports().find(group);
    if (found == placement_.reports().end() || !found->second.is_heard()) return nullptr;
    const GroupReport& report = found->second;
    const bool has_to_leave =
        std::ranges::find_first_of(report.wish, leaving_) != report.wish.end();
    return has_begun(report) || has_to_leave ? &report : nullptr;
  }

  [[nodiscard]] std::string state_of(const GroupReport& report) const {
    const bool is_blocked = std::ranges::binary_search(placement_.blocked(), report.group);
    return is_blocked ? blocked_text() : move_text(report);
  }

  [[nodiscard]] std::string place_text(const client::GroupState& group) const {
    const GroupReport* const report = placement_.placed(group.group);
    if (report != nullptr ? !report->is_heard() : group.placed) return "?";
    const std::string nodes =
        report == nullptr ? "all" : nodes_text(report->voters) + (report->pinned ? " pinned" : "");
    return nodes + (move_of(group.group) != nullptr ? " moving" : "");
  }

  [[nodiscard]] std::string fsync_text(GroupId group) const {
    const GroupPolicy* const own = policies_.of(group);
    if (own == nullptr) return "?";
    return policy_text(own->policy) + " (" + std::string(own->source_name()) + ")";
  }

  Placement placement_;
  FsyncPolicies policies_;
  std::vector<client::GroupState> groups_;
  std::vector<NodeId> leaving_;
};

}  // namespace

std::string group_list_text(const AllNodes& all, bool only_moves, bool as_json) {
  const GroupList list(all, only_moves);
  return as_json ? list.json() : only_moves ? list.moves_table() : list.groups_table();
}

}  // namespace sluice::tools
