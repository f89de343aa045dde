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

Consumers::Consumers(admin::Cluster& cluster, const ClusterOptions& options,
                     const std::vector<GroupId>& offsets_groups, std::function<bool()> is_stopping,
                     bool with_kafka)
    : cluster_(cluster), is_stopping_(std::move(is_stopping)) {
  if (offsets_groups.empty()) stores_.push_back(open_session_store(cluster, is_stopping_, {}));
  if (offsets_groups.empty() && with_kafka) stores_.push_back(open_kafka_store(options));
  const std::optional<GroupId> of_kafka =
      with_kafka && !offsets_groups.empty() ? kafka_offsets_group(options) : std::nullopt;
  for (const GroupId group : offsets_groups)
    stores_.push_back(group == of_kafka ? open_kafka_store(options)
                                        : open_session_store(cluster, is_stopping_, group));
}

Consumers::~Consumers() {
  for (cluster_.close(); !cluster_.closed();) cluster_.io().run_once();
}

std::vector<ConsumerInfo> Consumers::list() {
  std::vector<ConsumerInfo> all;
  for (const auto& store : stores_) {
    for (ConsumerInfo& info : store->list()) all.push_back(std::move(info));
  }
  std::ranges::stable_sort(all, {}, &ConsumerInfo::name);
  if (!cluster_.run_unless(measure_lag(cluster_, all), is_stopping_)) throw Stopped();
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
  if (is_stopping_()) throw Stopped();  // Kafka's store does not ask
  return {*holder, std::move(found)};
}

}  // namespace sluice::tools
