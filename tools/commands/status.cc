// sluice status: the groups and the disk space of each node.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/notice.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/access.h"
#include "tools/client/answers.h"
#include "tools/client/conditions.h"
#include "tools/client/damage_report.h"
#include "tools/client/formats.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/listener_health.h"
#include "tools/client/many_groups.h"
#include "tools/client/members.h"
#include "tools/client/participation.h"
#include "tools/client/placement.h"
#include "tools/client/replica_report.h"
#include "tools/client/tolerance.h"
#include "tools/commands/commands.h"
#include "tools/monitor/cluster_watch.h"
#include "wire/cluster_identity.h"

namespace sluice::tools {
namespace {

class StatusCommand : public Command {
 public:
  const char* name() const override { return "status"; }
  const char* summary() const override {
    return "Shows the groups of each node. Beyond 1,000 groups (with --json: 65,536) it shows "
           "totals and troubled groups. Exit status 1 if no node can be reached.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.flag("json", json_, "print a JSON array with an object for each node");
    options.flag("all", all_, "list every group, however many there are");
    options.flag(
        "space", space_,
        "also show what uses the disk space of each node (default: only if a disk is full)");
    options.flag("scrub", scrub_,
                 "also show how far each node has verified its log, and its damaged and repaired "
                 "batches (default: only if a node has damaged entries)");
    options.flag("replicas", replicas_,
                 "also show the replicas of state machines, with their versions (default: only if "
                 "one has stopped, or differs from another)");
    options.flag("identity", identity_,
                 "print only the identity of the cluster, for 'sluice serve --cluster-identity'");
    options.flag("tolerance", tolerance_,
                 "print only how many nodes, and whether a zone, may fail for each service");
    options.flag("watch", watch_,
                 "show nodes, leaders, rates, latencies, lag and disks until a signal stops it; "
                 "with --json as one object on each line");
    options.number("interval-ms", interval_ms_, {100, 3'600'000},
                   "time between two views of --watch, in milliseconds");
  }

  int run(const OptionSet& options) override {
    refuse_unused(options);
    if (watch_) {
      if (!options.given("timeout-ms")) cluster_.timeout_ms = 1000;
      watch_cluster(cluster_, interval_ms_, json_);
      return kExitOk;
    }
    Link link(cluster_);
    // Scripts get all groups of each cluster that 0.5.0 could have.
    const AllNodes all =
        ask_all_nodes(link, admin::Detail::kFigures,
                      json_ && !tolerance_ ? client::GroupSelection::brief(kGroupsMax)
                                           : client::GroupSelection::brief());
    if (const std::string line = floor_problem(all); !line.empty())
      fmt::print(stderr, "{}\n", line);
    const std::vector<client::NodeStatus>& nodes = all.nodes;
    if (identity_) return print_identity(all);
    if (tolerance_) return print_tolerance(all);
    const Placement where(nodes, all.members);
    const FsyncPolicies policies(nodes, all.members);
    if (json_) {
      Json list = Json::array();
      for (const client::NodeStatus& node : all.is_selected() ? only_troubled(nodes) : nodes) {
        list.push_back(status_json(node));
        if (all.is_selected() && node.totals) list.back()["totals"] = totals_json(*node.totals);
        if (node.reachable) add_policies(list.back(), policies);
        if (where.is_used()) list.back()["placement"] = where.share_json(node.node);
      }
      for (const Outsider& outsider : outsiders_of(nodes))
        list[static_cast<std::size_t>(outsider.node - nodes.data())]["takes_no_part_in"] =
            ranges_of(outsider.groups);
      if (all_ && all.is_selected()) {
        print_with_all_groups(link, std::move(list));
      } else {
        fmt::print("{}\n", list.dump());
      }
    } else {
      print_groups(link, all, policies);
      if (where.is_used()) fmt::print("\n{}", where.shares_text());
      const auto is_full = [](const client::NodeStatus& node) { return node.space.disk_full; };
      if (space_ || std::ranges::any_of(nodes, is_full)) print_space(nodes);
      print_scrub(nodes);
      print_replicas(nodes);
      print_formats(all);
      if (const std::string line = policies.summary(); !line.empty())
        fmt::print(stderr, "{}\n", line);
    }
    for (const client::NodeStatus& node : nodes) {
      for (const std::string& line : damage_problems(node)) fmt::print(stderr, "{}\n", line);
      for (const NodeCondition& one : conditions_of(node)) fmt::print(stderr, "{}\n", one.problem);
      const bool is_shut_out = !node.reachable && is_known_as_expired(node, nodes);
      const std::string line =
          is_shut_out ? absence_problem(node, nodes) : link_problem(node, nodes);
      if (!line.empty()) fmt::print(stderr, "{}\n", line);
    }
    for (const Outsider& outsider : outsiders_of(nodes))
      if (!abstains(*outsider.node)) fmt::print(stderr, "{}\n", outsider_text(outsider));
    for (const std::string& line : judge_listeners(nodes).problems)
      fmt::print(stderr, "{}\n", line);
    for (const std::string& line : where.health().problems) fmt::print(stderr, "{}\n", line);
    print_weaknesses(tolerances_of(nodes));
    const AccessFindings findings = judge_access(nodes, cluster_.login);
    for (const auto* lines : {&findings.problems, &findings.notes})
      for (const std::string& line : *lines) fmt::print(stderr, "{}\n", line);
    check_one_cluster(all);
    if (all.reachable()) return kExitOk;
    throw Failure(unreached_text(all, "--cluster and --cluster-id, and that the nodes run"));
  }

 private:
  void refuse_unused(const OptionSet& options) const {
    if (watch_) options.refuse_unused({"identity", "tolerance"}, "with --watch");
    if (!watch_) options.refuse_unused({"interval-ms"}, "without --watch");
    if (!watch_ && identity_) options.refuse_unused({"tolerance", "json"}, "with --identity");
    for (const auto& [view, is_chosen] :
         {std::pair("watch", watch_), {"identity", identity_}, {"tolerance", tolerance_}}) {
      if (is_chosen)
        options.refuse_unused({"all", "space", "scrub", "replicas"},
                              fmt::format("with --{}", view));
    }
  }

  /// At the address of a member, another cluster's node is no mistake of the command line.
  void check_one_cluster(const AllNodes& all) const {
    for (const client::NodeStatus& node : std::span(all.nodes).first(cluster_.cluster.size())) {
      if (node.code != Errc::kWrongCluster) continue;
      throw Failure(fmt::format(
          "{} belongs to another cluster than {}: list nodes of one cluster{}", node.address,
          cluster_.cluster_id.empty() ? "the others" : cluster_.cluster_id, all.refusal));
    }
  }

  int print_identity(const AllNodes& all) const {
    check_one_cluster(all);
    for (const client::NodeStatus& node : all.nodes) {
      if (node.cluster_identity == 0) continue;
      fmt::print("{}\n", cluster_identity_text(node.cluster_identity));
      return kExitOk;
    }
    throw Failure(
        fmt::format("no node names an identity{}: the cluster must have begun", all.refusal));
  }

  int print_tolerance(const AllNodes& all) const {
    check_one_cluster(all);
    const Tolerances services = tolerances_of(all.nodes);
    if (services.empty())
      throw Failure(
          fmt::format("no node tells the failure tolerance{}: the cluster must have begun, "
                      "and the user needs the right 'status' on all groups",
                      all.refusal));
    fmt::print("{}", json_ ? tolerance_json(services).dump() + "\n" : tolerance_table(services));
    print_weaknesses(services);
    return kExitOk;
  }

  static void add_policies(Json& node, const FsyncPolicies& policies) {
    for (Json& group : node["groups"]) {
      const GroupPolicy* const own = policies.of(GroupId(group["group"].get<std::uint32_t>()));
      if (own == nullptr) continue;
      group["fsync"] = policy_text(own->policy);
      group["fsync_source"] = own->source_name();
    }
  }

  /// The rows wait as text, which takes a quarter of the memory.
  static void print_with_all_groups(Link& link, Json list) {
    std::map<std::string, std::string> rows;  // by address
    for_each_range(link, [&](const AllNodes& part) {
      const FsyncPolicies policies(part.nodes, part.members);
      for (const client::NodeStatus& node : part.nodes) {
        Json own = status_json(node);
        add_policies(own, policies);
        std::string& text = rows[node.address];
        for (const Json& group : own["groups"])
          text.append(text.empty() ? "" : ",").append(group.dump());
      }
    });
    const char* separator = "[";
    for (Json& node : list) {
      node.erase("groups");
      fmt::print("{}{{\"groups\":[{}],{}", std::exchange(separator, ","),
                 rows[node.value("address", "")], node.dump().substr(1));
    }
    fmt::print("]\n");
  }

  void print_groups(Link& link, const AllNodes& all, const FsyncPolicies& policies) const {
    if (!all.is_selected()) return print_people(all.nodes, policies);
    if (all_) {
      return for_each_range(link, [](const AllNodes& part) {
        print_people(part.nodes, FsyncPolicies(part.nodes, part.members));
      });
    }
    const std::vector<client::NodeStatus> troubled = only_troubled(all.nodes);
    const auto has_rows = [](const client::NodeStatus& node) {
      return !node.reachable || !node.takes_part || !node.groups.empty();
    };
    if (std::ranges::any_of(troubled, has_rows)) {
      print_people(troubled, policies);
      fmt::print("\n");
    }
    fmt::print("{}", totals_text(all.nodes));
  }

  /// The column FSYNC says when this node acknowledges the entries of this group.
  static void print_people(const std::vector<client::NodeStatus>& nodes,
                           const FsyncPolicies& policies) {
    std::vector<std::vector<std::string>> rows = {{"NODE", "ADDRESS", "FSYNC", "GROUP", "ROLE",
                                                   "TERM", "LEADER", "FIRST", "LAST", "DURABLE",
                                                   "COMMIT"}};
    for (const client::NodeStatus& node : nodes) {
      const std::string id = node.node == kNoNode ? "?" : std::to_string(node.node.value());
      if (!node.reachable)
        rows.push_back({id, node.address, fmt::format("not reachable ({})", code_name(node.code))});
      if (node.reachable && !node.takes_part)
        rows.push_back({id, node.address, "takes no part: 'sluice health' says why"});
      for (const client::GroupState& group : node.groups) {
        if (!node.takes_part || group.deleted || group.elsewhere) continue;
        const GroupPolicy* const own = policies.of(group.group);
        const bool demands = own != nullptr && own->source != GroupPolicy::Source::kNodes;
        rows.push_back({id, node.address, demands ? "always" : node.fsync_policy,
                        std::to_string(group.group.value()),
                        std::string(is_dormant(group) ? "dormant" : role_name(group.role)),
                        std::to_string(group.term.value()),
                        group.leader == kNoNode ? "-" : std::to_string(group.leader.value()),
                        std::to_string(group.first_index.value()),
                        std::to_string(group.last_index.value()),
                        std::to_string(group.durable_index.value()),
                        std::to_string(group.commit_index.value())});
      }
    }
    fmt::print("{}", table_text(rows));
  }

  static void print_formats(const AllNodes& all) {
    const Formats formats = formats_of(all);
    if (!formats.begun.empty()) return fmt::print(stderr, "formats: {}\n", formats.begun);
    if (formats.missing() == 0 || !formats.obstacle.empty()) return;
    fmt::print(stderr, "formats: 'sluice upgrade' can activate {} (active: {})\n",
               features_text(formats.missing()), features_text(formats.active));
  }

  static void print_space(const std::vector<client::NodeStatus>& nodes) {
    std::vector<std::vector<std::string>> rows = {
        {"NODE", "RETAINED", "PREPARED", "RESERVE", "DISK", ""}};
    const auto add_row = [&](NodeId node, const client::SpaceUse& space, std::string_view path) {
      std::string use = space.disk_percent == 0 ? "" : fmt::format("{}% used", space.disk_percent);
      if (!path.empty()) use += fmt::format("{}in {}", use.empty() ? "" : " ", path);
      rows.push_back({std::to_string(node.value()), size_text(space.retained_bytes),
                      size_text(space.prepared_bytes), size_text(space.reserve_bytes),
                      space.disk_full ? "FULL: trim logs, or free some space" : "ok", use});
    };
    for (const client::NodeStatus& node : nodes) {
      if (!node.reachable) continue;
      if (node.directories.empty()) add_row(node.node, node.space, "");
      for (const client::DirectoryUse& each : node.directories)
        add_row(node.node, each.space, each.path);
    }
    if (rows.size() > 1) fmt::print("\n{}", table_text(rows));
  }

  void print_scrub(const std::vector<client::NodeStatus>& nodes) const {
    const auto is_damaged = [](const client::NodeStatus& node) {
      return node.figures.of(Figure::kBatchesDamaged) != 0;
    };
    if (!scrub_ && std::ranges::none_of(nodes, is_damaged)) return;
    if (const std::string table = scrub_table(nodes); !table.empty()) fmt::print("\n{}", table);
  }

  void print_replicas(const std::vector<client::NodeStatus>& nodes) const {
    const auto is_well = [](const auto& node) { return replica_conditions(node).empty(); };
    if (!replicas_ && std::ranges::all_of(nodes, is_well)) return;
    if (const std::string table = replica_table(nodes); !table.empty()) fmt::print("\n{}", table);
  }

  ClusterOptions cluster_;
  bool json_ = false;
  bool all_ = false;
  bool identity_ = false;
  bool tolerance_ = false;
  bool space_ = false;
  bool scrub_ = false;
  bool replicas_ = false;
  bool watch_ = false;
  std::uint32_t interval_ms_ = 1000;
};

}  // namespace

std::unique_ptr<Command> make_status_command() { return std::make_unique<StatusCommand>(); }

}  // namespace sluice::tools
