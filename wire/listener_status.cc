#include "wire/listener_status.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "wire/printable.h"

namespace sluice {
namespace {

std::string plain_name(std::string_view given) {
  std::string name(given.empty() ? "_" : given.substr(0, ListenerReport::kNameBytesMax));
  for (char& c : name) {
    if ((c < 'a' || c > 'z') && (c < '0' || c > '9')) c = '_';
  }
  return name;
}

/// Keeps the worst item of each name, and `count_max` items at most.
template <class Item, class Rank>
void keep_worst(std::vector<Item>& items, std::string Item::* name, Rank rank,
                std::size_t count_max) {
  std::ranges::stable_sort(items, std::greater<>(), rank);
  std::vector<Item> kept;
  for (Item& item : items) {
    if (kept.size() < count_max && std::ranges::count(kept, item.*name, name) == 0)
      kept.push_back(std::move(item));
  }
  items = std::move(kept);
}

/// Bytes after the limit would be cut anyway. Four more complete the last character.
std::string head_of(const flatbuffers::String* text) {
  if (text == nullptr) return {};
  return {text->data(), std::min<std::size_t>(text->size(), ListenerReport::kTextBytesMax + 4)};
}

}  // namespace

ListenerReport bounded(ListenerReport report) {
  using enum ListenerCondition::Severity;
  report.listener = plain_name(report.listener);
  if (report.role > ListenerReport::Role::kStandby) report.role = ListenerReport::Role::kServer;
  for (ListenerCondition& condition : report.conditions) {
    condition.name = plain_name(condition.name);
    condition.text = printable(condition.text, ListenerReport::kTextBytesMax);
    if (condition.severity != kNotServing && condition.severity != kOutage)
      condition.severity = kDegraded;
  }
  keep_worst(report.conditions, &ListenerCondition::name, &ListenerCondition::severity,
             ListenerReport::kConditionsMax);
  return report;
}

std::vector<ListenerReport> bounded(std::vector<ListenerReport> reports) {
  for (ListenerReport& report : reports) report = bounded(std::move(report));
  const auto rank = [](const ListenerReport& report) {
    return report.conditions.empty() ? 0 : static_cast<int>(report.conditions.front().severity);
  };
  keep_worst(reports, &ListenerReport::listener, rank, ListenerReport::kListenersMax);
  return reports;
}

flatbuffers::Offset<ListenerStatuses> encode_listeners(flatbuffers::FlatBufferBuilder& out,
                                                       const std::vector<ListenerReport>& reports) {
  // envelope_as() refuses more than 64 tables, and the reply is one. Each listener needs one for
  // itself and one for its worst condition.
  constexpr std::size_t kTablesMax = 63;
  std::size_t spare = kTablesMax - std::min(kTablesMax, 2 * reports.size());
  std::vector<flatbuffers::Offset<wire::ListenerStatus>> statuses;
  for (const ListenerReport& report : reports) {
    std::vector<flatbuffers::Offset<wire::ListenerProblem>> problems;
    for (const ListenerCondition& condition : report.conditions) {
      if (!problems.empty()) {
        if (spare == 0) break;
        --spare;
      }
      problems.push_back(wire::CreateListenerProblemDirect(
          out, condition.name.c_str(), std::to_underlying(condition.severity),
          condition.text.c_str(), condition.age_ms));
    }
    statuses.push_back(wire::CreateListenerStatusDirect(
        out, report.listener.c_str(), std::to_underlying(report.role), &problems));
  }
  return out.CreateVector(statuses);
}

std::vector<ListenerReport> decode_listeners(const ListenerStatuses& statuses) {
  // A later version may have higher limits. A node sends the worst first.
  std::vector<ListenerReport> reports;
  for (const wire::ListenerStatus* status : statuses) {
    if (reports.size() == ListenerReport::kListenersMax) break;
    ListenerReport& report = reports.emplace_back();
    report.listener = head_of(status->name());
    report.role = ListenerReport::Role{status->role()};
    if (status->problems() == nullptr) continue;
    for (const wire::ListenerProblem* problem : *status->problems()) {
      if (report.conditions.size() == ListenerReport::kConditionsMax) break;
      report.conditions.push_back({.name = head_of(problem->name()),
                                   .severity = ListenerCondition::Severity{problem->severity()},
                                   .text = head_of(problem->text()),
                                   .age_ms = problem->age_ms()});
    }
  }
  return bounded(std::move(reports));
}

std::string_view severity_name(ListenerCondition::Severity severity) {
  using enum ListenerCondition::Severity;
  return severity == kOutage ? "outage" : severity == kNotServing ? "not_serving" : "degraded";
}

}  // namespace sluice
