#include "tools/client/settings_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tools/cli/json.h"
#include "tools/cli/moment.h"
#include "tools/cli/table.h"
#include "tools/client/participation.h"
#include "tools/client/placement.h"
#include "tools/client/setting_text.h"

namespace sluice::tools {
namespace {

struct ShownValue {
  std::string value, source;
};

std::string source_name(SettingSource source) {
  switch (source) {
    case SettingSource::kDefault:
      return "default";
    case SettingSource::kNode:
      return "node";
    case SettingSource::kCluster:
      return "cluster";
    case SettingSource::kTrial:
      return "trial";
  }
  return "unknown";
}

std::optional<ShownValue> value_on(const client::NodeStatus& node, ClusterSetting setting) {
  if (!node.reachable) return std::nullopt;
  if (const auto used = node.settings.find(setting); used != node.settings.end())
    return ShownValue{setting_value_text(setting, used->second.value),
                      source_name(used->second.source)};
  return std::nullopt;
}

Json settings_json(const ClusterSettings& settings) {
  Json json = Json::object();
  for (const auto& [setting, value] : settings) {
    if (const SettingRule* const rule = rule_of(setting);
        rule && setting < ClusterSetting::kArchive)
      json[std::string(rule->name)] = setting_value_text(setting, value);
  }
  return json;
}

}  // namespace

SettingsReport::SettingsReport(client::MembersOutcome members, const AllNodes& all,
                               std::optional<ClusterSetting> only)
    : members_(std::move(members)) {
  for (const client::Member& member : members_.members) {
    if (member.state == client::Member::State::kRemoved) continue;
    const auto answer = std::ranges::find_if(all.nodes, [&](const client::NodeStatus& node) {
      return node.reachable && node.node == member.node;
    });
    client::NodeStatus& node = nodes_.emplace_back();
    if (answer != all.nodes.end()) node = *answer;
    node.node = member.node;
    node.address = member.address;
  }
  std::ranges::sort(nodes_, {}, &client::NodeStatus::node);
  for (const SettingRule& rule : kSettingRules) {
    if (only ? rule.setting == *only : !is_internal(rule.setting)) shown_.push_back(rule.setting);
  }
}

std::vector<SettingsReport::Use> SettingsReport::uses_of(ClusterSetting setting) const {
  std::vector<Use> uses;
  for (const client::NodeStatus& node : nodes_) {
    const std::optional<ShownValue> own = value_on(node, setting);
    if (!own) continue;
    auto same = std::ranges::find_if(
        uses, [&](const Use& use) { return use.value == own->value && use.source == own->source; });
    if (same == uses.end()) same = uses.insert(same, {own->value, own->source, {}});
    same->nodes.push_back(node.node);
  }
  return uses;
}

std::string SettingsReport::table() const {
  std::vector<std::vector<std::string>> rows{{"SETTING", "VALUE", "SOURCE", "NODES"}};
  for (const ClusterSetting setting : shown_) {
    const std::string name(rule_of(setting)->name);
    const std::vector<Use> uses = uses_of(setting);
    for (const Use& use : uses)
      rows.push_back({name, use.value, use.source, nodes_text(use.nodes)});
    // A trial can hide the cluster's value on every node.
    const auto set = members_.settings.find(setting);
    if (set != members_.settings.end() && std::ranges::count(uses, "cluster", &Use::source) == 0)
      rows.push_back({name, setting_value_text(setting, set->second), "cluster", "none"});
  }
  return table_text(rows);
}

std::string SettingsReport::common_value(ClusterSetting setting) const {
  const std::vector<Use> uses = uses_of(setting);
  const auto is_other = [&](const Use& use) { return use.value != uses.front().value; };
  return uses.empty() || std::ranges::any_of(uses, is_other) ? "" : uses.front().value;
}

std::string SettingsReport::uses_text(ClusterSetting setting) const {
  std::string text;
  for (const Use& use : uses_of(setting)) {
    text += fmt::format("{}{} ({}) on node{} {}", text.empty() ? "" : "; ", use.value, use.source,
                        use.nodes.size() == 1 ? "" : "s", nodes_text(use.nodes));
  }
  return text.empty() ? "not known" : text;
}

/// The cluster remembers a trial after its end, and only the nodes' clocks decide that end.
bool SettingsReport::has_trial() const {
  return !members_.trial.empty() && std::ranges::any_of(nodes_, [](const client::NodeStatus& node) {
    return std::ranges::any_of(
        node.settings, [](const auto& one) { return one.second.source == SettingSource::kTrial; });
  });
}

std::string SettingsReport::trial_text() const {
  return has_trial() ? settings_text(members_.trial) : "";
}

std::vector<std::string> SettingsReport::notes() const {
  std::vector<std::string> lines;
  if (has_trial()) {
    lines.push_back(
        fmt::format("a trial runs until {}: {}", moment_text(members_.trial_end_ns), trial_text()));
  }
  for (const client::NodeStatus& node : nodes_) {
    const char* note = nullptr;
    if (!node.reachable) {
      note = "is not reachable: it gets the cluster's settings when it returns";
    } else if (node.members_revision < members_.revision) {
      note = "has not heard of the latest change yet: 'sluice health' checks its connections";
    }
    if (note != nullptr) lines.push_back(fmt::format("{} {}", name_of(node), note));
  }
  return lines;
}

std::string SettingsReport::json() const {
  Json json;
  json["cluster"] = settings_json(members_.settings);
  json["trial"] = Json();
  if (has_trial()) {
    json["trial"]["settings"] = settings_json(members_.trial);
    json["trial"]["end_ms"] = members_.trial_end_ns / 1'000'000;
  }
  json["nodes"] = Json::array();
  for (const client::NodeStatus& node : nodes_) {
    Json& one = json["nodes"].emplace_back();
    one["node_id"] = node.node.value();
    one["address"] = node.address;
    one["state"] = !node.reachable                             ? "unreachable"
                   : node.members_revision < members_.revision ? "late"
                                                               : "ok";
    Json& settings = one["settings"] = Json::object();
    for (const ClusterSetting setting : shown_) {
      const std::optional<ShownValue> own = value_on(node, setting);
      if (!own) continue;
      Json& entry = settings[std::string(rule_of(setting)->name)];
      entry["value"] = own->value;
      entry["source"] = own->source;
    }
  }
  return json.dump() + "\n";
}

}  // namespace sluice::tools
