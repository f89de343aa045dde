#include "tools/client/group_list.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/answers.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/many_groups.h"
#include "tools/client/owners.h"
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

bool is_owned(const GroupOwner& owner) { return owner.kind != GroupOwner::Kind::kNone; }

std::string owner_cell(const GroupOwner& owner) {
  return is_owned(owner) ? owner_text(owner) : "-";
}

Json node_numbers(const std::vector<NodeId>& nodes) {
  Json list = Json::array();
  for (const NodeId node : nodes) list.push_back(node.value());
  return list;
}

class GroupList {
 public:
  GroupList(const AllNodes& all, bool only_moves, GroupId described = {})
      : placement_(all.nodes, all.members),
        policies_(all.nodes, all.members),
        groups_(client::merge_groups(all.nodes)),
        names_(all.names) {
    for (const client::Member& member : all.members) {
      if (!member.takes_placed) leaving_.push_back(member.node);
    }
    if (only_moves) std::erase_if(groups_, [&](const auto& one) { return !move_of(one.group); });
    std::erase_if(groups_,
                  [&](const auto& one) { return client::is_spare(one) && one.group != described; });
  }

  [[nodiscard]] std::string groups_table() const {
    std::vector<std::vector<std::string>> rows{
        {"GROUP", "LEADER", "FIRST", "LAST", "SIZE", "RETAINED"}};
    if (placement_.is_used()) rows.back().emplace_back("NODES");
    const bool has_demands = policies_.has_demands();
    if (has_demands) rows.back().emplace_back("FSYNC");
    const bool has_names = std::ranges::any_of(
        groups_, [this](const auto& group) { return names_.contains(group.group); });
    if (has_names) rows.back().emplace_back("NAME");
    const bool has_owners =
        std::ranges::any_of(groups_, [](const auto& group) { return is_owned(group.owner); });
    if (has_owners) rows.back().emplace_back("OWNER");
    for (const client::GroupState& group : groups_) {
      rows.push_back(cells_of(group));
      if (placement_.is_used()) rows.back().push_back(place_text(group));
      if (has_demands) rows.back().push_back(fsync_text(group.group));
      if (has_names) rows.back().push_back(name_text(group.group));
      if (has_owners) rows.back().push_back(owner_cell(group.owner));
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

  /// Returns the elements of an array.
  [[nodiscard]] std::string json_rows() const {
    std::string rows;
    for (const client::GroupState& group : groups_)
      rows.append(rows.empty() ? "" : ",").append(json_of(group).dump());
    return rows;
  }

  [[nodiscard]] bool empty() const { return groups_.empty(); }

  [[nodiscard]] const client::GroupState& find(GroupId id) const {
    const auto found = std::ranges::find(groups_, id, &client::GroupState::group);
    if (found == groups_.end()) throw Failure(explain(Errc::kUnknownGroup));
    return *found;
  }

  [[nodiscard]] std::string description(const client::GroupState& group,
                                        const GroupDetails& details) const {
    const std::vector<std::string> cells = cells_of(group);
    const auto& options = details.options;
    const std::uint64_t limit = options ? options->consumer_bytes_max : 0;
    std::vector<std::vector<std::string>> rows{
        {"group", cells[0]},
        {"name", name_text(group.group)},
        {"leader", cells[1]},
        {"first index", cells[2]},
        {"last index", cells[3]},
        {"size", cells[4]},
        {"retained", cells[5]},
        {"nodes", place_text(group)},
        {"fsync", fsync_text(group.group)},
        {"writer", details.writer.empty() ? "?" : std::string(details.writer)},
        {"writer-only", !options               ? "?"
                        : options->writer_only ? "on"
                                               : "off"},
        {"wait-for-consumers", !options     ? "?"
                               : limit == 0 ? "off"
                                            : size_text(limit)},
        {"retention waits", group.waits_for_consumer ? "yes" : "no"},
        {"owner", owner_cell(group.owner)}};
    if (details.local) {
      const Retention& local = *details.local;
      rows.push_back(
          {"local-bytes", local.bytes == Retention::kAll ? "all" : size_text(local.bytes)});
      rows.push_back(
          {"local-age", local.age_ns == Retention::kAll ? "all" : age_text(local.age_ns)});
    }
    if (details.local_index != Index{})
      rows.push_back({"first on disk", std::to_string(details.local_index.value())});
    if (const Tenure& tenure = details.tenure; tenure.token != 0) {
      rows.push_back({"token", std::to_string(tenure.token)});
      rows.push_back({"lease", fmt::format("{} ms, {}", tenure.lease_ms,
                                           tenure.lease_left_ms == 0
                                               ? "run out"
                                               : fmt::format("{} ms left", tenure.lease_left_ms))});
    }
    return table_text(rows);
  }

  [[nodiscard]] std::string description_json(const client::GroupState& group,
                                             const GroupDetails& details) const {
    Json one = json_of(group);
    const Retention& rule = group.retention;
    if (rule.bytes != Retention::kAsConfigured) one["retain_bytes"] = rule.bytes;
    if (rule.age_ns != Retention::kAsConfigured) one["retain_age_ns"] = rule.age_ns;
    const auto& options = details.options;
    one["writer"] = details.writer.empty() ? Json() : Json(details.writer);
    one["writer_only"] = options ? Json(options->writer_only) : Json();
    one["consumer_bytes_max"] = options ? Json(options->consumer_bytes_max) : Json();
    one["waits_for_consumer"] = group.waits_for_consumer;
    if (details.local) one["local_bytes"] = details.local->bytes;
    if (details.local) one["local_age_ns"] = details.local->age_ns;
    if (details.local_index != Index{}) one["local_index"] = details.local_index.value();
    if (const Tenure& tenure = details.tenure; tenure.token != 0) {
      one["token"] = tenure.token;
      one["lease_ms"] = tenure.lease_ms;
      one["lease_left_ms"] = tenure.lease_left_ms;
    }
    return one.dump() + "\n";
  }

 private:
  /// Returns the columns that each list has.
  static std::vector<std::string> cells_of(const client::GroupState& group) {
    const std::uint32_t leader = group.leader.value();
    std::vector<std::string> cells{
        std::to_string(group.group.value()),       leader == 0 ? "none" : std::to_string(leader),
        std::to_string(group.first_index.value()), std::to_string(group.commit_index.value()),
        size_text(group.stored_bytes()),           own_retention_text(group.retention)};
    if (is_dormant(group)) cells[1] = "dormant";
    if (!is_known(group)) std::fill(cells.begin() + 2, cells.end(), "?");
    return cells;
  }

  [[nodiscard]] Json json_of(const client::GroupState& group) const {
    const auto known = [&](std::uint64_t value) { return is_known(group) ? Json(value) : Json(); };
    Json one;
    one["group"] = group.group.value();
    if (names_.contains(group.group)) one["name"] = names_.at(group.group);
    if (is_owned(group.owner)) one["owner"] = owner_json(group.owner);
    one["leader_id"] = group.leader.value();
    if (is_dormant(group)) one["dormant"] = true;
    one["first_index"] = known(group.first_index.value());
    one["commit_index"] = known(group.commit_index.value());
    one["log_bytes"] = known(group.size_bytes);
    if (group.base_bytes > 0) one["base_bytes"] = group.base_bytes;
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
    return one;
  }

  [[nodiscard]] std::string name_text(GroupId group) const {
    return names_.contains(group) ? names_.at(group) : "-";
  }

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
  const GroupNames& names_;
  std::vector<NodeId> leaving_;
};

}  // namespace

void print_group_list(Link& link, const GroupListOptions& options) {
  AllNodes all = reach_nodes(link);
  if (options.only_moves && all.is_selected()) {
    const Placement where(all.nodes, all.members);
    std::vector<GroupId> placed;
    for (const auto& [id, report] : where.reports()) placed.push_back(id);
    all = reach_nodes(link, client::GroupSelection::named(std::move(placed)));
  }
  if (options.only_moves || !all.is_selected()) {
    const GroupList list(all, options.only_moves);
    return fmt::print("{}", options.as_json      ? "[" + list.json_rows() + "]\n"
                            : options.only_moves ? list.moves_table()
                                                 : list.groups_table());
  }
  if (options.as_json) {
    const char* separator = "";
    fmt::print("[");
    for_each_range(link, [&](const AllNodes& part) {
      const std::string rows = GroupList(part, /*only_moves=*/false).json_rows();
      if (!rows.empty()) fmt::print("{}{}", std::exchange(separator, ","), rows);
    });
    return fmt::print("]\n");
  }
  const auto print_table = [](const AllNodes& part) {
    const GroupList list(part, /*only_moves=*/false);
    if (!list.empty()) fmt::print("{}", list.groups_table());
  };
  if (options.all) return for_each_range(link, print_table);
  all.nodes = only_troubled(std::move(all.nodes));
  print_table(all);
  fmt::print("{}", totals_text(all.nodes));
}

std::string group_description(const AllNodes& all, GroupId group, const GroupDetails& details,
                              bool as_json) {
  const GroupList list(all, /*only_moves=*/false, group);
  client::GroupState state = list.find(group);
  if (details.owner) state.owner = *details.owner;
  return as_json ? list.description_json(state, details) : list.description(state, details);
}

}  // namespace sluice::tools
