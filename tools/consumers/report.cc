#include "tools/consumers/report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <vector>

#include "tools/cli/json.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

std::string_view state_name(LogPosition::State state) {
  constexpr std::array<std::string_view, 6> kNames = {"ok",   "no_offset", "trimmed",
                                                      "lost", "deleted",   "unavailable"};
  return kNames.at(static_cast<std::size_t>(state));
}

std::string place_text(std::optional<std::uint64_t> place) {
  return place ? std::to_string(*place) : "-";
}

std::string active_text(const ConsumerInfo& consumer) {
  return consumer.active_ns == 0 ? "-" : moment_text(consumer.active_ns);
}

template <class T>
Json value_if(bool is_known, const T& value) {
  return is_known ? Json(value) : Json();
}

}  // namespace

ConsumerTotals totals_of(const ConsumerInfo& consumer) {
  using enum LogPosition::State;
  const auto count = [&](LogPosition::State state) {
    return static_cast<std::uint64_t>(
        std::ranges::count(consumer.logs, state, &LogPosition::state));
  };
  ConsumerTotals totals{.logs_failing = count(kTrimmed) + count(kLost),
                        .is_complete = count(kUnavailable) == 0,
                        .state = consumer.members.empty() ? "idle" : "active"};
  for (const LogPosition& log : consumer.logs) {
    totals.lag_entries += log.lag_entries;
    totals.lag_seconds = std::max(totals.lag_seconds, log.lag_seconds);
  }
  for (const LogPosition::State state : {kUnavailable, kTrimmed, kLost}) {
    if (count(state) > 0) totals.state = state_name(state);
  }
  return totals;
}

std::string shown_name(std::string_view name) { return printable(name, 1024); }

std::string consumers_text(std::span<const ConsumerInfo> consumers) {
  std::vector<std::vector<std::string>> rows{
      {"NAME", "KIND", "STATE", "MEMBERS", "LOGS", "LAG", "SECONDS", "LAST ACTIVE"}};
  for (const ConsumerInfo& consumer : consumers) {
    const ConsumerTotals totals = totals_of(consumer);
    rows.push_back({shown_name(consumer.name), consumer.kind, std::string(totals.state),
                    std::to_string(consumer.members.size()), std::to_string(consumer.logs.size()),
                    std::to_string(totals.lag_entries), fmt::format("{:.1f}", totals.lag_seconds),
                    active_text(consumer)});
  }
  return table_text(rows);
}

std::string consumer_text(const ConsumerInfo& consumer) {
  std::string text = fmt::format("{} is {}, and was last active at {}\n", shown_name(consumer.name),
                                 totals_of(consumer).state, active_text(consumer));
  if (consumer.offsets_group)
    text += fmt::format("offsets group: {}\n", consumer.offsets_group->value());
  if (consumer.forget_after_ms != 0)
    text += fmt::format("forgotten if idle for: {:g} s\n",
                        static_cast<double>(consumer.forget_after_ms) / 1000);
  if (!consumer.members.empty())
    text += fmt::format("members: {}\n", fmt::join(consumer.members, ", "));
  std::vector<std::vector<std::string>> rows{
      {"GROUP", "STATE", "OFFSET", "END", "LAG", "SECONDS", "OWNER"}};
  for (const LogPosition& log : consumer.logs) {
    rows.push_back({std::to_string(log.group.value()), std::string(state_name(log.state)),
                    place_text(log.shown_offset()), place_text(log.shown_end()),
                    log.has_lag() ? std::to_string(log.lag_entries) : "-",
                    log.has_lag() ? fmt::format("{:.1f}", log.lag_seconds) : "-",
                    log.owner.empty() ? "-" : log.owner});
  }
  return text + "\n" + table_text(rows);
}

Json consumer_json(const ConsumerInfo& consumer, bool with_logs) {
  const ConsumerTotals totals = totals_of(consumer);
  Json json = {
      {"name", shown_name(consumer.name)},
      {"kind", consumer.kind},
      {"offsets_group", consumer.offsets_group ? Json(consumer.offsets_group->value()) : Json()},
      {"state", totals.state},
      {"members", consumer.members},
      {"lag_entries", totals.lag_entries},
      {"lag_seconds", totals.lag_seconds},
      {"active_ms", value_if(consumer.active_ns != 0, consumer.active_ns / 1'000'000)},
      {"forget_after_ms", value_if(consumer.forget_after_ms != 0, consumer.forget_after_ms)}};
  if (!with_logs) return json;
  json["logs"] = Json::array();
  for (const LogPosition& log : consumer.logs) {
    json["logs"].push_back({{"group", log.group.value()},
                            {"state", state_name(log.state)},
                            {"offset", log.shown_offset() ? Json(*log.shown_offset()) : Json()},
                            {"end", log.shown_end() ? Json(*log.shown_end()) : Json()},
                            {"lag_entries", value_if(log.has_lag(), log.lag_entries)},
                            {"lag_seconds", value_if(log.has_lag(), log.lag_seconds)},
                            {"owner", value_if(!log.owner.empty(), log.owner)}});
  }
  return json;
}

}  // namespace sluice::tools
