#include "tools/client/listener_health.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>

#include "tools/cli/json.h"
#include "tools/client/participation.h"
#include "wire/listener_status.h"

namespace sluice::tools {
namespace {

/// One line stands for all nodes that say the same.
struct SharedCondition {
  std::string_view listener, name;
  ListenerCondition::Severity severity;
  std::string_view text;
  std::vector<const client::NodeStatus*> nodes;
};

std::vector<SharedCondition> shared_conditions(const std::vector<client::NodeStatus>& nodes) {
  std::vector<SharedCondition> all;
  for (const client::NodeStatus& node : nodes) {
    for (const ListenerReport& report : node.figures.listeners()) {
      for (const ListenerCondition& one : report.conditions) {
        auto same = std::ranges::find_if(all, [&](const SharedCondition& other) {
          return other.listener == report.listener && other.severity == one.severity &&
                 other.text == one.text;
        });
        if (same == all.end())
          same = all.insert(same, {report.listener, one.name, one.severity, one.text, {}});
        same->nodes.push_back(&node);
      }
    }
  }
  std::ranges::stable_sort(all, std::greater<>(), &SharedCondition::severity);
  return all;
}

std::string shared_line(const SharedCondition& condition) {
  std::string numbers;
  for (const client::NodeStatus* node : condition.nodes)
    numbers += fmt::format("{}{}", numbers.empty() ? "nodes " : ", ", node->node.value());
  return fmt::format("{} on {}: {}", condition.listener,
                     condition.nodes.size() == 1 ? name_of(*condition.nodes.front()) : numbers,
                     condition.text);
}

}  // namespace

Health judge_listeners(const std::vector<client::NodeStatus>& nodes) {
  Health health;
  for (const std::string_view listener : admin::unserved_listeners(nodes)) {
    health.serves = false;
    health.problems.push_back(fmt::format("{}: no node serves its clients", listener));
  }
  for (const SharedCondition& condition : shared_conditions(nodes)) {
    if (condition.severity == ListenerCondition::Severity::kOutage) health.serves = false;
    // A rolling restart that waits for `health` is the remedy for these.
    const bool only_warns = condition.name == "option_unmet" ||
                            condition.name == "many_producers" || condition.name == "no_option" ||
                            condition.name == "not_begun";
    (only_warns ? health.warnings : health.problems).push_back(shared_line(condition));
  }
  return health;
}

std::string listener_state(const Figures& figures) {
  for (const ListenerReport& report : figures.listeners()) {
    if (report.conditions.empty()) continue;
    std::string name = report.conditions.front().name;
    std::ranges::replace(name, '_', ' ');
    return fmt::format("{}: {}", report.listener, name);
  }
  return "";
}

Json listeners_json(const std::vector<ListenerReport>& reports) {
  using enum ListenerReport::Role;
  Json list = Json::array();
  for (const ListenerReport& report : reports) {
    Json& one = list.emplace_back();
    one["listener"] = report.listener;
    one["role"] = report.role == kPrimary   ? "primary"
                  : report.role == kStandby ? "standby"
                                            : "server";
    one["serves"] = report.serves();
    one["conditions"] = Json::array();
    for (const ListenerCondition& condition : report.conditions) {
      Json& row = one["conditions"].emplace_back();
      row["name"] = condition.name;
      row["effect"] = severity_name(condition.severity);
      row["text"] = condition.text;
      row["age_ms"] = condition.age_ms;
    }
  }
  return list;
}

}  // namespace sluice::tools
