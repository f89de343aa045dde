#include "tools/commands/kafka/partition_groups.h"

#include <fmt/format.h>

#include <exception>

#include "tools/commands/kafka/kafka_link.h"

namespace sluice::tools {

std::map<GroupId, std::string> partition_groups(const ClusterOptions& cluster,
                                                std::uint32_t count) {
  std::map<GroupId, std::string> found;
  try {
    KafkaLink link(cluster);
    for (const auto& [name, topic] : link.store.current().view().topics) {
      for (const kafka::Partition& partition : topic->partitions)
        if (partition.group.value() < count) found[partition.group] = "the Kafka topic " + name;
    }
  } catch (const std::exception& error) {
    const std::string why = fmt::format("it cannot read Kafka's topics ({})", error.what());
    for (std::uint32_t number = 1; number < count; ++number) found[GroupId(number)] = why;
  }
  return found;
}

}  // namespace sluice::tools
