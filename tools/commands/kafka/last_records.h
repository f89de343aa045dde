// The part of `sluice read --last` for a partition of a Kafka topic.
#pragma once

#include <cstdint>

#include "tools/client/link.h"
#include "tools/commands/kafka/topic_records.h"

namespace sluice::tools {

/// Lets `read` begin `count` offsets before the end of its partition. The gaps of the old format do
/// not count. Transaction markers, aborted records and compacted ones do. Throws Failure.
void keep_last_records(Link& link, std::uint64_t count, PartitionRead& read);

}  // namespace sluice::tools
