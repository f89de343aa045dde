#include "tools/commands/kafka/last_records.h"

#include <algorithm>

#include "tools/client/last_entries.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::tools {

void keep_last_records(Link& link, std::uint64_t count, PartitionRead& read) {
  const auto ask = [&](std::int64_t offset) {
    return read.link->cluster.log_end(
        "looking for the end of the partition",
        {.group = read.group, .find_count = static_cast<std::uint64_t>(offset)});
  };
  const client::LogEndOutcome end = ask(0);
  const auto format = read.needs_counts ? kafka::TopicFormat::kNew : kafka::TopicFormat::kOld;
  std::int64_t offset = kafka::end_offset(format, end) - static_cast<std::int64_t>(count);
  if (offset <= read.first_offset) return;
  // If the log lacks that offset, the read still begins at its start, or with its base.
  if (format == kafka::TopicFormat::kNew) {
    const client::Counts counts = ask(offset).counts.value();
    if (static_cast<std::uint64_t>(offset) >= counts.trimmed) read.from = counts.found_index;
  } else if (const Index first = first_of_last(link, {.group = read.group,
                                                      .end = end.data_index,
                                                      .count = count,
                                                      .counts_records = true});
             first != Index{}) {
    read.from = first;
    offset = kafka::offset_of(first);
  } else if (!read.may_have_base) {
    return;
  }
  read.first_offset = std::max(read.first_offset, offset);
}

}  // namespace sluice::tools
