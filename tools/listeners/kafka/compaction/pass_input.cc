#include "tools/listeners/kafka/compaction/pass_input.h"

#include <algorithm>

namespace sluice::kafka {

PassInput::PassInput(CompactionPass& pass, TopicFormat format) : pass_(pass), format_(format) {
  const PassInfo& info = pass.info();
  const bool is_counted = format == TopicFormat::kNew;
  if (info.old_base.index != Index{}) {
    const auto read = [&pass](std::uint64_t position, std::span<std::byte> buffer) {
      if (pass.read_base(position, buffer) != buffer.size())
        throw SnapshotError("the old base ends early");
    };
    old_ = base_.emplace(info.old_base.size_bytes, read).index().offsets;
  } else {
    old_.start = old_.clean = old_.end = is_counted ? static_cast<std::int64_t>(info.first_count)
                                                    : offset_after(info.previous_data_index);
  }
  end_offset_ =
      is_counted ? static_cast<std::int64_t>(info.end_count) : offset_after(info.data_index);
}

void PassInput::scan(std::int64_t offset, const std::function<bool(const BaseItem&)>& visit) {
  if (base_) {
    base_->seek(offset);
    while (const std::optional<BaseItem> item = base_->next())
      if (!visit(*item)) return;
  }
  pass_.rewind();
  for (auto entries = pass_.next_entries(); !entries.empty(); entries = pass_.next_entries()) {
    for (const CountedEntry& entry : entries) {
      const BaseItem item = item_of(entry);
      if (item.end_offset() > offset && !visit(item)) return;
    }
  }
}

void PassInput::scan_later(const std::function<bool(const BaseItem&)>& visit) {
  pass_.rewind();
  for (auto entries = pass_.later_entries(); !entries.empty(); entries = pass_.later_entries()) {
    for (const CountedEntry& entry : entries) {
      if (!visit(item_of(entry))) return;
    }
  }
}

BaseItem PassInput::item_of(const CountedEntry& entry) {
  BaseItem item{.offset = format_ == TopicFormat::kNew
                              ? static_cast<std::int64_t>(entry.data_before)
                              : offset_of(entry.index),
                .appended_ms = static_cast<std::int64_t>(entry.time_ns / 1'000'000)};
  std::optional<RecordBatch> batch = stored_batch(entry.data, entry.records);
  if (!batch) {
    item.offset += std::max(entry.records, 1u) - 1;
    BatchBuilder builder;
    builder.add(item.offset, item.appended_ms, entry.data);
    wrapped_ = builder.finish();
    batch = stored_batch(slice_of(wrapped_), 1);
  }
  item.batch = batch.value();
  return item;
}

}  // namespace sluice::kafka
