#include "tools/client/damage_report.h"

#include <fmt/format.h>

#include <cstddef>
#include <cstdint>

#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/participation.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kScrubSecondNs = 1'000'000'000;

/// Joins describe(group, value) of the first groups that have this figure.
template <class Describe>
std::string first_groups_text(const Figures& figures, Figure figure, Describe describe) {
  constexpr std::size_t kNamedMax = 5;
  std::string text;
  std::size_t named = 0;
  for (const auto& [group, value] : figures.values(figure)) {
    if (named++ == kNamedMax) return text + ", and more groups";
    text += (text.empty() ? "" : ", ") + describe(group, value);
  }
  return text;
}

std::string damaged_entries_problem(const client::NodeStatus& node) {
  const Figures& figures = node.figures;
  const std::string where = first_groups_text(
      figures, Figure::kDamagedFirst, [&](std::uint32_t group, std::uint64_t first) {
        return fmt::format("{} to {} of group {}", first, figures.of(Figure::kDamagedLast, group),
                           group);
      });
  const std::string found = fmt::format("{} has damaged entries ({})", name_of(node), where);
  const std::uint64_t lost = figures.of(Figure::kBatchesLost);
  if (lost == 0) {
    return found +
           ": it fetches them from the other nodes. Start those that are down. If all run and this "
           "lasts, replace this node";
  }
  return fmt::format(
      "{}, and no other node has {} of these {} batches: reads of them fail. Give them up (sluice "
      "trim), or restore a backup",
      found, lost, figures.of(Figure::kBatchesDamaged));
}

std::string rounded_age(std::uint64_t ns) {
  constexpr std::uint64_t kMinuteS = 60, kHourS = 60 * kMinuteS, kDayS = 24 * kHourS;
  const std::uint64_t seconds = ns / kScrubSecondNs;
  if (seconds >= 2 * kDayS) return fmt::format("{}d", seconds / kDayS);
  if (seconds >= 2 * kHourS) return fmt::format("{}h", seconds / kHourS);
  if (seconds >= 2 * kMinuteS) return fmt::format("{}m", seconds / kMinuteS);
  return fmt::format("{}s", seconds);
}

std::string scrub_pass_text(const Figures& figures) {
  const std::uint64_t bytes = figures.of(Figure::kScrubBytes);
  if (bytes == 0) return "-";
  return fmt::format("{}% of {}", 100 * figures.of(Figure::kScrubBytesDone) / bytes,
                     rounded_size(bytes));
}

}  // namespace

bool tells_of_damage(const client::NodeStatus& node) {
  return !node.figures.values(Figure::kBatchesDamaged).empty();
}

bool abstains(const client::NodeStatus& node) {
  return node.figures.of(Figure::kGroupsAbstaining) != 0;
}

std::vector<std::string> damage_problems(const client::NodeStatus& node) {
  const Figures& figures = node.figures;
  std::vector<std::string> problems;
  if (!figures.values(Figure::kDiffersFrom).empty()) {
    problems.push_back(fmt::format(
        "{} has other committed entries than another node ({}): replace the node that differs "
        "from the others (sluice member replace)",
        name_of(node),
        first_groups_text(figures, Figure::kDiffersFrom,
                          [](std::uint32_t group, std::uint64_t index) {
                            return fmt::format("group {} from index {} on", group, index);
                          })));
  }
  if (figures.of(Figure::kBatchesDamaged) != 0) problems.push_back(damaged_entries_problem(node));
  if (abstains(node) && figures.of(Figure::kRolledBack) == 0) {
    problems.push_back(fmt::format(
        "{} lost the end of its log, and does not vote in {} until it has the entries again: all "
        "other members must run. If this lasts, its log says why (abstains)",
        name_of(node), counted(figures.of(Figure::kGroupsAbstaining), "group")));
  }
  return problems;
}

Json damage_json(const Figures& figures) {
  Json json;
  json["damaged_batches"] = figures.of(Figure::kBatchesDamaged);
  json["unrepairable_batches"] = figures.of(Figure::kBatchesLost);
  json["repaired_batches"] = figures.of(Figure::kBatchesRepaired);
  json["abstaining_groups"] = figures.of(Figure::kGroupsAbstaining);
  json["entries"] = Json::array();
  for (const auto& [group, first] : figures.values(Figure::kDamagedFirst)) {
    Json& one = json["entries"].emplace_back();
    one["group"] = group;
    one["first_index"] = first;
    one["last_index"] = figures.of(Figure::kDamagedLast, group);
  }
  json["differences"] = Json::array();
  for (const auto& [group, first] : figures.values(Figure::kDiffersFrom)) {
    Json& one = json["differences"].emplace_back();
    one["group"] = group;
    one["first_index"] = first;
  }
  return json;
}

Json scrub_json(const Figures& figures) {
  Json json;
  json["pass_bytes"] = figures.of(Figure::kScrubBytes);
  json["pass_done_bytes"] = figures.of(Figure::kScrubBytesDone);
  json["scrubbed_bytes"] = figures.of(Figure::kBytesScrubbed);
  json["age_s"] = figures.of(Figure::kScrubAgeNs) / kScrubSecondNs;
  return json;
}

std::string scrub_table(const std::vector<client::NodeStatus>& nodes) {
  std::vector<std::vector<std::string>> rows = {
      {"NODE", "PASS", "AGE", "SCRUBBED", "DAMAGED", "REPAIRED"}};
  for (const client::NodeStatus& node : nodes) {
    if (!tells_of_damage(node)) continue;
    const Figures& figures = node.figures;
    rows.push_back({std::to_string(node.node.value()), scrub_pass_text(figures),
                    rounded_age(figures.of(Figure::kScrubAgeNs)),
                    rounded_size(figures.of(Figure::kBytesScrubbed)),
                    std::to_string(figures.of(Figure::kBatchesDamaged)),
                    std::to_string(figures.of(Figure::kBatchesRepaired))});
  }
  return rows.size() > 1 ? table_text(rows) : "";
}

}  // namespace sluice::tools
