// From the types of the log to those of the user.
#pragma once

#include <vector>

#include "engine/replica/log_entry.h"
#include "segments/record.h"
#include "wire/batch.h"

namespace sluice::replica {

[[nodiscard]] inline LogPosition to_position(const segments::TrimPoint& point) {
  return {point.prev_index, point.prev_term, point.prev_checksum};
}
[[nodiscard]] inline segments::TrimPoint to_point(const LogPosition& position) {
  return {position.index, position.term, position.checksum};
}

/// Adds the entries of clients from the index `from` on. Precondition: `batch` is not compressed.
inline void list_entries(BatchView batch, Index from, std::vector<LogEntry>& entries) {
  if (batch.kind() != BatchKind::kData) return;
  const bool numbered = batch.producer() != kNoProducer;
  LogEntry entry{.index = batch.first_index(),
                 .term = batch.term(),
                 .producer = batch.producer(),
                 .sequence = numbered ? batch.first_sequence() : Sequence{},
                 .time_ns = batch.header().timestamp_ns(),
                 .epoch = batch.producer_epoch()};
  if (batch.is_atomic()) {
    entry.data = batch.payload();
    entry.records = batch.entry_count();
    entry.codec = batch.codec();
    return entries.push_back(entry);
  }
  for (const auto data : batch) {
    entry.data = data;
    if (entry.index >= from) entries.push_back(entry);
    entry.index = entry.index.next();
    if (numbered) entry.sequence = entry.sequence.next();
  }
}

}  // namespace sluice::replica
