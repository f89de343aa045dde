#include "tools/client/tolerance.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <functional>

#include "engine/admin/survey.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/table.h"
#include "tools/client/members.h"
#include "wire/fitness.h"

namespace sluice::tools {
namespace {

/// A node of version 0.5.0 tells its peers no vitals, so they count it as fit.
bool hides_a_flaw(const client::NodeStatus& node) {
  const Figures& figures = node.figures;
  const bool says_if_it_votes = !figures.values(tolerance_figure::kVotes).empty();
  if (says_if_it_votes && figures.of(tolerance_figure::kVotes) == 0) return false;
  return node.reachable && node.takes_part && figures.values(fitness_figure::kBehind).empty() &&
         !admin::fitness_of(node).counts;
}

/// A node without a majority counts for the others as down, and must not judge for them.
std::vector<const client::NodeStatus*> judges_among(const std::vector<client::NodeStatus>& nodes) {
  std::uint64_t newest = 0;
  for (const client::NodeStatus& node : nodes) newest = std::max(newest, node.members_revision);
  std::vector<const client::NodeStatus*> judges;
  for (const client::NodeStatus& node : nodes) {
    if (node.reachable && node.members_revision == newest) judges.push_back(&node);
  }
  const auto is_cut_off = [](const client::NodeStatus* node) {
    return node->figures.of(Figure::kMajorityMissing) != 0;
  };
  if (!std::ranges::all_of(judges, is_cut_off)) std::erase_if(judges, is_cut_off);
  return judges;
}

/// The user lacks the right.
bool cannot_tell(const client::NodeStatus& node) { return node.reachable && !node.access.known; }

/// Adds one line for all services that have the finding.
template <typename Has>
void add_finding(std::vector<std::string>& lines, const Tolerances& services, const Has& has,
                 const std::string& text) {
  std::string names;
  for (const auto& [name, tolerance] : services) {
    if (std::invoke(has, tolerance)) names += (names.empty() ? "" : ", ") + name;
  }
  if (!names.empty()) lines.push_back(fmt::format("{}: {}", names, text));
}

}  // namespace

Tolerances tolerances_of(const std::vector<client::NodeStatus>& nodes) {
  Figures worst;
  Tolerances services;
  for (const client::NodeStatus* node : judges_among(nodes)) {
    for (const auto& [name, view] : tolerance_figure::all_of(node->figures)) {
      tolerance_figure::add(worst, name, view);
      services[name] = tolerance_figure::of(worst, name);
    }
  }
  const auto impaired = static_cast<std::uint32_t>(std::ranges::count_if(nodes, hides_a_flaw));
  for (auto& [name, tolerance] : services) {
    tolerance.nodes -= std::min(tolerance.nodes, impaired);
    tolerance.zone &= impaired == 0;
  }
  return services;
}

Health judge_tolerance(const Tolerances& services) {
  Health health;
  add_finding(health.problems, services, &Tolerance::has_sole_voter,
              "one node alone votes, so its loss would lose acknowledged entries. Give the cluster "
              "3 voters with 'sluice member promote'");
  for (const std::uint32_t count : {3u, 5u, 7u}) {
    const auto wants = [count](const Tolerance& one) {
      return one.voters_wanted == count && !one.has_sole_voter;
    };
    add_finding(health.warnings, services, wants,
                fmt::format("the cluster has fewer than {0} voters, so it tolerates fewer failures "
                            "than {0} replicas do. Add voters with 'sluice member promote'",
                            count));
  }
  add_finding(health.warnings, services, &Tolerance::needs_zone_of_voters,
              "one zone has at least half of the cluster's voters, so it must not fail. Promote "
              "nodes of other zones, or run 'sluice member remove NODE' for a voter "
              "of that zone");
  add_finding(health.warnings, services, &Tolerance::needs_zone_of_group,
              "one zone has most voters of a placed group, so it must not fail. The group moves "
              "when another zone has room, unless it is pinned: see 'sluice group list'");
  add_finding(health.warnings, services, &Tolerance::lacks_listeners,
              "too few voters have a listener that is ready, or all of them share a zone. Run the "
              "listener on each node");
  return health;
}

Json tolerance_json(const Tolerances& services) {
  Json json = Json::object();
  for (const auto& [name, tolerance] : services)
    json[name] = {{"nodes", tolerance.nodes}, {"zone", tolerance.zone}};
  return json;
}

std::string tolerance_table(const Tolerances& services) {
  std::vector<std::vector<std::string>> rows{{"SERVICE", "NODES THAT MAY FAIL", "A ZONE MAY FAIL"}};
  for (const auto& [name, tolerance] : services)
    rows.push_back({name, std::to_string(tolerance.nodes), tolerance.zone ? "yes" : "no"});
  return table_text(rows);
}

void print_weaknesses(const Tolerances& services) {
  const Health health = judge_tolerance(services);
  for (const auto* lines : {&health.problems, &health.warnings}) {
    for (const std::string& line : *lines) fmt::print(stderr, "warning: {}\n", line);
  }
}

void warn_of_weak_services(Link& link) try {
  // A single node that hangs must not hold up a finished command for long.
  constexpr std::uint32_t kShortMs = 1000;
  const std::uint32_t patient_ms = std::min(link.options().timeout_ms, ClusterOptions().timeout_ms);
  (void)std::fflush(stdout);
  for (const std::uint32_t timeout_ms : {std::min(patient_ms, kShortMs), patient_ms}) {
    const AllNodes all =
        link.run(admin::brief_survey(link.cluster(), admin::Detail::kFigures, timeout_ms));
    const Tolerances services = tolerances_of(all.nodes);
    if (!services.empty() || std::ranges::any_of(all.nodes, cannot_tell))
      return print_weaknesses(services);
  }
  throw Failure("no node has told it. 'sluice status --tolerance' asks again");
} catch (const Failure& why) {
  fmt::print(stderr, "warning: the failure tolerance was not checked: {}\n", why.what());
}

}  // namespace sluice::tools
