#include "tools/commands/kafka/topic_records.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/text.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/protocol/record_reader.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::tools {
namespace {

void set_bytes(Json& json, const std::string& name, std::optional<std::string_view> bytes) {
  if (!bytes) {
    json[name] = nullptr;
  } else if (is_utf8(*bytes)) {
    json[name] = *bytes;
  } else {
    json[name + "_base64"] = base64_encode(*bytes);
  }
}

std::string record_line(std::uint32_t partition, std::int64_t offset, const kafka::Record& record) {
  Json json;
  json["partition"] = partition;
  json["offset"] = offset;
  json["time_ms"] = record.time_ms;
  set_bytes(json, "key", record.key);
  set_bytes(json, "value", record.value);
  json["headers"] = Json::array();
  for (const kafka::Record::Header& header : record.headers) {
    Json& entry = json["headers"].emplace_back();
    set_bytes(entry, "key", header.key);
    set_bytes(entry, "value", header.value);
  }
  return json.dump();
}

Failure deleted_offset(std::int64_t offset, std::int64_t start) {
  return Failure(fmt::format("offset {} is deleted: the partition starts at {}", offset, start));
}

/// Returns the index from which a read gets the record at `offset`.
Index index_for(kafka::Cluster& cluster, const kafka::Partition& partition, std::int64_t offset,
                bool may_be_beyond_end) {
  if (offset < partition.start_offset) throw deleted_offset(offset, partition.start_offset);
  if (partition.format == kafka::TopicFormat::kOld) return kafka::index_of(offset);
  const auto count = static_cast<std::uint64_t>(offset);
  const client::LogEndOutcome end =
      cluster.log_end({.group = partition.group, .find_count = count});
  cluster.check("looking for the offset", end.code);
  const client::Counts& counts = end.counts.value();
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

std::uint64_t PartitionRead::print(const client::ReadOutcome& read, const client::Entry& entry,
                                   bool as_json, std::uint64_t count_max, OutputWriter& output,
                                   std::string& problem) const {
  const auto position = static_cast<std::size_t>(&entry - read.entries.data());
  const std::int64_t base_offset = needs_counts
                                       ? static_cast<std::int64_t>(read.data_before.at(position))
                                       : kafka::offset_of(entry.index);
  const std::int64_t next_offset =
      base_offset + static_cast<std::int64_t>(entry.next() - entry.index);
  std::uint64_t count = 0;
  const auto print_record = [&](std::int64_t offset, const kafka::Record& record) {
    if (offset < first_offset || count == count_max) return;
    ++count;
    output.write(as_json ? record_line(partition, offset, record) : record.value.value_or(""));
    output.write("\n");
  };
  const std::optional<kafka::RecordBatch> batch = kafka::stored_batch(entry.data, entry.records);
  if (!batch) {  // of a native client: Kafka's consumers get it like this
    print_record(next_offset - 1, {.time_ms = static_cast<std::int64_t>(entry.time_ns / 1'000'000),
                                   .value = entry.text()});
    return count;
  }
  if (next_offset <= first_offset) return 0;
  kafka::RecordReader reader(*batch);
  while (const std::optional<kafka::Record> record = reader.next())
    print_record(base_offset + record->position, *record);
  if (!reader.malformed() || count == count_max) return count;
  problem = fmt::format(
      "the batch at offset {0} is malformed, or above 64 MiB without its compression: go on with "
      "--partition {1} --offset {2}",
      base_offset, partition, next_offset);
  return count;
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
  KafkaLink link(cluster);
  const kafka::Topic topic = kafka::existing_topic(link.store.current().view(), topic_);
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
    const Index from = has_offset
                           ? index_for(link.cluster, partition, offset, options.given("beyond-end"))
                           : Index{};
    reads.push_back({number, partition.group, from, std::max(offset, partition.start_offset),
                     partition.format == kafka::TopicFormat::kNew});
  }
  return reads;
}

}  // namespace sluice::tools
