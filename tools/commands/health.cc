// sluice health: whether a cluster serves, as an exit status for monitoring.
#include "tools/client/health.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/client/access.h"
#include "tools/client/formats.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/listener_health.h"
#include "tools/client/many_groups.h"
#include "tools/client/members.h"
#include "tools/client/participation.h"
#include "tools/client/tolerance.h"
#include "tools/commands/commands.h"
#include "tools/consumers/retention_waits.h"

namespace sluice::tools {
namespace {

/// It serves, but one more failure may end that.
constexpr int kExitDegraded = 3;

bool hides_its_figures(const client::NodeStatus& node) {
  return node.reachable && !node.access.known;
}

/// Names the former members that have missed their removal, and lead groups with a majority of
/// their own. That happens only after `sluice recover`.
std::vector<std::string> rival_problems(const AllNodes& all) {
  std::vector<std::string> problems;
  for (const client::NodeStatus& node : all.nodes) {
    const auto member = std::ranges::find(all.members, node.node, &client::Member::node);
    const bool is_out = !all.members.empty() && (member == all.members.end() ||
                                                 member->state == client::Member::State::kRemoved);
    const Figures& figures = node.figures;
    if (!is_out || figures.of(Figure::kGroupsLed) == 0 || figures.of(Figure::kRemoved) != 0 ||
        figures.of(Figure::kMajorityMissing) != 0)
      continue;
    problems.push_back(fmt::format(
        "{} is no member any more, but leads groups of its own: the cluster has two parts after "
        "'sluice recover'. Stop one of them",
        name_of(node)));
  }
  return problems;
}

/// Such a node counts as a zone of its own, so two copies of a group can end up in its real one.
std::vector<std::string> zone_warnings(const std::vector<client::Member>& members) {
  std::vector<std::string> lines;
  bool has_zones = false;
  for (const client::Member& member : members) {
    if (member.state == client::Member::State::kRemoved) continue;
    has_zones |= !member.zone.empty();
    if (!member.zone.empty()) continue;
    lines.push_back(fmt::format(
        "node {0} has no zone, but other nodes have one: run 'sluice member set {0} --zone NAME'",
        member.node.value()));
  }
  return has_zones ? lines : std::vector<std::string>{};
}

/// Beside many groups, the problems name only those that the nodes have chosen.
std::vector<std::string> unnamed_warnings(const std::vector<client::NodeStatus>& nodes) {
  std::vector<std::string> lines;
  for (const client::NodeStatus& node : nodes) {
    if (!node.is_selected || !node.totals || node.totals->troubled <= node.groups.size()) continue;
    lines.push_back(fmt::format("{} has {}, and not all of them are named: 'sluice status --all'",
                                name_of(node), counted(node.totals->troubled, "troubled group")));
  }
  return lines;
}

class HealthCommand : public Command {
 public:
  const char* name() const override { return "health"; }
  const char* summary() const override {
    return "Checks a cluster, for monitoring. Exit status 0: each group has a leader, the "
           "listeners for Kafka, etcd and Redis serve, and all nodes are reachable, follow "
           "closely, and have room on disks that are not slow. 3: clients "
           "are served, but there is a problem, such as a missing node, damaged entries, a stopped "
           "replica, a single voter, or a certificate that expires soon. 1: a group takes no "
           "appends, the clients of a listener are not served, no node can be reached, or "
           "--cluster names nodes of two clusters. It warns if a service tolerates fewer failures "
           "than its replicas and zones suggest, if the nodes have different fsync policies, if "
           "only some have a zone, or if "
           "the retention of a log waits for a consumer.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.number("lag-max", rules_.lag_max, {},
                   "entries that a node may be behind the leader of a group");
    options.number("disk-percent-max", rules_.disk_percent_max, {1, 101},
                   "used part of a disk, in percent, above which it is a problem; 101: never");
    options.flag("json", json_, "print a JSON object");
  }

  int run(const OptionSet&) override {
    Link link(cluster_);
    AllNodes all = ask_all_nodes(link, admin::Detail::kFigures);
    const bool has_two_clusters = names_two_clusters(all);
    const std::vector<std::string> rivals = rival_problems(all);
    use_members(all);
    Health health = judge_health(all.nodes, rules_);
    health.problems.insert(health.problems.begin(), rivals.begin(), rivals.end());
    if (std::string line = floor_problem(all); !line.empty())
      health.problems.push_back(std::move(line));
    if (has_two_clusters) {
      health.serves = false;
      health.problems.insert(health.problems.begin(),
                             "--cluster names a node of another cluster" + all.refusal);
    }
    if (!all.reachable() && !all.refusal.empty() && !has_two_clusters)
      health.problems.push_back("no node accepts the connection" + all.refusal);
    const AccessFindings findings = judge_access(all.nodes, cluster_.login);
    for (const std::string& problem : findings.problems) health.problems.push_back(problem);
    if (std::ranges::any_of(all.nodes, hides_its_figures)) {
      health.problems.emplace_back(
          "disks, certificates and some groups were not checked: the user needs the right 'status' "
          "on all groups");
    }
    for (std::string& line : zone_warnings(all.members)) health.warnings.push_back(std::move(line));
    for (std::string& line : unnamed_warnings(all.nodes))
      health.warnings.push_back(std::move(line));
    for (std::string& line : retention_waits(cluster_, all))
      health.warnings.push_back(std::move(line));
    // An open cluster may be a choice: what scripts read stays as it is.
    for (const std::string& note : findings.notes) fmt::print(stderr, "{}\n", note);
    for (const std::string& warning : health.warnings) fmt::print(stderr, "warning: {}\n", warning);
    print(health, all.nodes);
    return !health.serves ? kExitFailure : health.problems.empty() ? kExitOk : kExitDegraded;
  }

 private:
  /// Clients with this list do not start, or write into either cluster.
  [[nodiscard]] bool names_two_clusters(const AllNodes& all) const {
    const auto given = std::span(all.nodes).first(cluster_.cluster.size());
    return std::ranges::count(given, Errc::kWrongCluster, &client::NodeStatus::code) != 0;
  }

  /// Only members count, also those that --cluster leaves out. If no node names them, the given
  /// addresses have to do, and the answers say what is wrong.
  void use_members(AllNodes& all) {
    using State = client::Member::State;
    if (all.members.empty()) return;
    rules_.members = all.members;
    std::vector<NodeId> members;
    for (const client::Member& member : all.members) {
      if (member.state != State::kRemoved) members.push_back(member.node);
      if (member.state == State::kVoter) rules_.voters.push_back(member.node);
    }
    std::erase_if(all.nodes, [&](const client::NodeStatus& node) {
      return std::ranges::find(members, node.node) == members.end();
    });
  }

  void print(const Health& health, const std::vector<client::NodeStatus>& nodes) const {
    const bool are_many = std::ranges::any_of(nodes, &client::NodeStatus::is_selected);
    const std::uint32_t many = are_many ? groups_in(nodes) : 0;
    if (json_) {
      Json json;
      json["healthy"] = health.problems.empty();
      json["serves"] = health.serves;
      json["problems"] = health.problems;
      if (many != 0) json["groups"] = many;
      if (!health.warnings.empty()) json["warnings"] = health.warnings;
      if (const auto policy = FsyncPolicies(nodes, rules_.members).weakest())
        json["weakest_fsync"] = policy_text(*policy);
      if (const Tolerances services = tolerances_of(nodes); !services.empty())
        json["tolerance"] = tolerance_json(services);
      for (const client::NodeStatus& node : nodes) {
        for (Json& listener : listeners_json(node.figures.listeners())) {
          listener["node_id"] = node.node.value();
          json["listeners"].push_back(std::move(listener));
        }
      }
      fmt::print("{}\n", json.dump());
      return;
    }
    if (health.problems.empty())
      fmt::print("healthy: {}{}\n", counted(nodes.size(), "node"),
                 many == 0 ? "" : ", " + counted(many, "group"));
    for (const std::string& problem : health.problems) fmt::print("{}\n", problem);
  }

  ClusterOptions cluster_;
  HealthRules rules_;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_health_command() { return std::make_unique<HealthCommand>(); }

}  // namespace sluice::tools
