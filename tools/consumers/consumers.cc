#include "tools/consumers/consumers.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tools/cli/sizes.h"
#include "tools/consumers/kafka_store.h"
#include "tools/consumers/lag.h"
#include "tools/consumers/session_store.h"

namespace sluice::tools {

std::vector<GroupId> offsets_groups_in(const std::vector<std::string>& values) {
  std::vector<GroupId> groups;
  for (const std::string& value : values) {
    const auto number = parse_number(value);
    if (!number || *number >= kGroupNumbersMax)
      throw UsageError(fmt::format("--offsets-group: \"{}\" is no number of a group", value));
    const GroupId group(static_cast<std::uint32_t>(*number));
    if (std::ranges::count(groups, group) == 0) groups.push_back(group);
  }
  return groups;
}

Consumers::Consumers(const ClusterOptions& cluster, const std::vector<GroupId>& offsets_groups,
                     std::stop_token stop, bool with_kafka)
    : link_(cluster, std::move(stop)) {
  if (offsets_groups.empty()) stores_.push_back(open_session_store(link_, std::nullopt));
  if (offsets_groups.empty() && with_kafka) stores_.push_back(open_kafka_store(cluster));
  const std::optional<GroupId> of_kafka =
      with_kafka && !offsets_groups.empty() ? kafka_offsets_group(cluster) : std::nullopt;
  for (const GroupId group : offsets_groups)
    stores_.push_back(group == of_kafka ? open_kafka_store(cluster)
                                        : open_session_store(link_, group));
}

std::vector<ConsumerInfo> Consumers::list() {
  std::vector<ConsumerInfo> all;
  for (const auto& store : stores_) {
    for (ConsumerInfo& info : store->list()) all.push_back(std::move(info));
  }
  std::ranges::stable_sort(all, {}, &ConsumerInfo::name);
  measure_lag(link_, all);
  return all;
}

Consumers::Found Consumers::find(const std::string& name) {
  ConsumerStore* holder = stores_.front().get();
  std::optional<ConsumerInfo> found;
  for (const auto& store : stores_) {
    for (ConsumerInfo& info : store->list()) {
      if (info.name != name) continue;
      if (found) throw Failure("several consumers have this name: give one --offsets-group");
      found = std::move(info);
      holder = store.get();
    }
  }
  return {*holder, std::move(found)};
}

}  // namespace sluice::tools
