#include "tools/commands/kafka/topic_records.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/errors.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::tools {
namespace {

/// Returns the index from which a read gets the record at `offset`.
Index index_for(kafka::Cluster& cluster, const kafka::Partition& partition, std::int64_t offset,
                bool may_be_beyond_end, bool may_have_base) {
  if (offset < partition.start_offset) throw deleted_offset(offset, partition.start_offset);
  if (partition.format == kafka::TopicFormat::kOld) return kafka::index_of(offset);
  const auto count = static_cast<std::uint64_t>(offset);
  const client::LogEndOutcome end =
      cluster.log_end("looking for the offset", {.group = partition.group, .find_count = count});
  const client::Counts& counts = end.counts.value();
  if (count < counts.trimmed && may_have_base) return PartitionRead::kBeforeLog;
  if (count < counts.trimmed)
    throw deleted_offset(offset, static_cast<std::int64_t>(counts.trimmed));
  if (count > counts.committed && !may_be_beyond_end) {
    throw Failure(fmt::format(
        "offset {} is beyond the end of the partition, {}: check --offset, or give --beyond-end",
        offset, counts.committed));
  }
  return counts.found_index;
}

}  // namespace

Failure deleted_offset(std::int64_t offset, std::int64_t start) {
  return Failure(fmt::format("offset {} is deleted: the partition starts at {}", offset, start));
}

void TopicReadOptions::declare(OptionSet& options) {
  options.text("topic", topic_, "NAME",
               "print the records of a Kafka topic, one partition after the other. raw: each value "
               "and a newline. json: also offset, time, key and headers");
  options.number("partition", partition_, {}, "with --topic: only this partition");
  options.number("offset", offset_, {0, 1ull << 62},
                 "with --topic: first offset to print (default: the start of the partition)");
}

std::vector<PartitionRead> TopicReadOptions::partitions(const OptionSet& options,
                                                        const ClusterOptions& cluster,
                                                        bool follows) const {
  const bool has_partition = options.given_here("partition");
  const bool has_offset = options.given_here("offset");
  if (topic_.empty()) {
    if (has_partition || has_offset) throw UsageError("--partition and --offset need --topic");
    return {};
  }
  for (const char* const other : {"group", "from"})
    if (options.given_here(other))
      throw UsageError(fmt::format("give --topic or --{}, not both", other));
  if (has_offset && options.given("since")) throw UsageError("give --offset or --since, not both");
  const auto link = std::make_shared<KafkaLink>(cluster);
  const kafka::Topic topic = kafka::existing_topic(link->store.current().view(), topic_);
  const std::size_t count = topic.partitions.size();
  if (partition_ >= count)
    throw Failure(fmt::format("topic {} has the partitions 0 to {}", topic_, count - 1));
  if (!has_partition && count > 1 && (follows || has_offset)) {
    throw UsageError(fmt::format(
        "topic {} has {} partitions: --follow and --offset need --partition", topic_, count));
  }
  std::vector<PartitionRead> reads;
  for (std::uint32_t number = partition_; number < (has_partition ? partition_ + 1 : count);
       ++number) {
    const kafka::Partition& partition = topic.partitions[number];
    const auto offset = static_cast<std::int64_t>(offset_);
    const Index from = has_offset          ? index_for(link->cluster, partition, offset,
                                                       options.given("beyond-end"), topic.may_compact)
                       : topic.may_compact ? PartitionRead::kBeforeLog
                                           : Index{};
    reads.push_back({number, partition.group, from, std::max(offset, partition.start_offset),
                     partition.format == kafka::TopicFormat::kNew, has_offset, topic.may_compact,
                     link});
  }
  return reads;
}

}  // namespace sluice::tools
