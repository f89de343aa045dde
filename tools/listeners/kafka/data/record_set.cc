#include "tools/listeners/kafka/data/record_set.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/protocol/empty_batch.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {

std::size_t RecordSet::add(TopicFormat format, LocalReadOutcome&& read, Records& records) {
  std::size_t stored_bytes = 0, wrapped_bytes = 0;
  BatchBuilder builder;
  const auto finish_wrapped = [&] {
    if (!builder.empty()) wrapped_bytes += add_made(builder.finish(), records);
  };
  const std::byte* stored_end = nullptr;  // of the last slice, if it is in this read
  for (const LocalEntry& entry : read.entries) {
    if (!stored_batch(entry.data, entry.records)) {
      // An atomic batch becomes one record, at its last offset.
      builder.add(next_offset_of(format, entry) - 1,
                  static_cast<std::int64_t>(entry.time_ns / listeners::kMsNs), entry.data);
      stored_end = nullptr;
      continue;
    }
    finish_wrapped();
    stored_bytes += entry.data.size();
    if (read.loan) {
      OffsetHead& head = heads_.emplace_front();
      std::copy_n(entry.data.data(), head.size(), head.data());
      set_offset(head, base_offset_of(format, entry));
      set_leader_epoch(head, leader_epoch_);
      records.slices.insert(records.slices.end(), {head, entry.data.subspan(head.size())});
      continue;
    }
    set_offset(entry.data, base_offset_of(format, entry));
    set_leader_epoch(entry.data, leader_epoch_);
    if (entry.data.data() == stored_end) {
      Slice& last = records.slices.back();
      last = {last.data(), last.size() + entry.data.size()};
    } else {
      records.slices.push_back(entry.data);
    }
    stored_end = entry.data.data() + entry.data.size();
  }
  finish_wrapped();
  if (stored_bytes > 0 && read.loan) loans_.push_back(std::move(read.loan));
  if (stored_bytes > 0 && read.memory) reads_.push_back(std::move(read.memory));
  hold_.set(hold_.size_bytes() + (stored_bytes > 0 ? read.size_bytes : 0) + wrapped_bytes);
  return stored_bytes + wrapped_bytes;
}

std::size_t RecordSet::add_gap(std::int64_t first, std::int64_t end, Records& records) {
  const auto offsets = static_cast<std::int32_t>(
      std::min<std::int64_t>(end - first, std::numeric_limits<std::int32_t>::max()));
  return add_made(empty_batch(first, offsets), records);
}

std::size_t RecordSet::add_made(std::string batch, Records& records) {
  set_leader_epoch(std::as_writable_bytes(std::span(batch)), leader_epoch_);
  records.slices.push_back(slice_of(wrapped_.emplace_front(std::move(batch))));
  return wrapped_.front().size();
}

}  // namespace sluice::kafka
