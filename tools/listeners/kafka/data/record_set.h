// The entries of a log, as the record batches of an answer to Fetch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <memory>
#include <string>
#include <vector>

#include "engine/local/group_view.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/protocol/codec.h"
#include "tools/listeners/kafka/protocol/record_batch.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// Owns the records of one answer.
class RecordSet {
 public:
  /// Each batch gets `leader_epoch`.
  RecordSet(std::shared_ptr<Memory> memory, std::int32_t leader_epoch)
      : leader_epoch_(leader_epoch), hold_(std::move(memory)) {}

  /// Adds the entries of a read to `records`, and returns the number of added bytes. A batch of
  /// Kafka stays where it is, and gets its offset. Entries of native clients become records without
  /// keys: if they were left out, consumers would never reach the high watermark.
  std::size_t add(TopicFormat format, LocalReadOutcome&& read, Records& records);
  /// Adds a batch without records for the offsets from `first` until before `end`. Returns its
  /// size.
  std::size_t add_gap(std::int64_t first, std::int64_t end, Records& records);

 private:
  /// Returns its size.
  std::size_t add_made(std::string batch, Records& records);

  const std::int32_t leader_epoch_;
  std::vector<std::unique_ptr<std::byte[]>> reads_;
  std::vector<std::shared_ptr<const void>> loans_;
  std::forward_list<OffsetHead> heads_;  // of the batches in loans_
  std::forward_list<std::string> wrapped_;
  Hold hold_;
};

}  // namespace sluice::kafka
