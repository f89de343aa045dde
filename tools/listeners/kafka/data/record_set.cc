#include "tools/listeners/kafka/data/record_set.h"

#include <algorithm>
#include <utility>

#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

std::size_t RecordSet::add(LocalReadOutcome&& read, Records& records) {
  std::size_t stored_bytes = 0, wrapped_bytes = 0;
  BatchBuilder builder;
  const auto finish_wrapped = [&] {
    if (builder.empty()) return;
    records.slices.push_back(slice_of(wrapped_.emplace_front(builder.finish())));
    wrapped_bytes += wrapped_.front().size();
  };
  const std::byte* stored_end = nullptr;  // of the last slice, if it is in this read
  for (const LocalEntry& entry : read.entries) {
    if (!stored_batch(entry.data, entry.records)) {
      // An atomic batch becomes one record, at its last offset.
      builder.add(offset_of(entry.next().prev()),
                  static_cast<std::int64_t>(entry.time_ns / listeners::kMsNs), entry.data);
      stored_end = nullptr;
      continue;
    }
    finish_wrapped();
    stored_bytes += entry.data.size();
    if (read.loan) {
      OffsetHead& head = heads_.emplace_front();
      std::copy_n(entry.data.data(), head.size(), head.data());
      set_offset(head, offset_of(entry.index));
      records.slices.insert(records.slices.end(), {head, entry.data.subspan(head.size())});
      continue;
    }
    set_offset(entry.data, offset_of(entry.index));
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

}  // namespace sluice::kafka
