// The input of a pass as one sequence of batches: those of the old base, then those of the log.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "engine/compaction/compactor.h"
#include "tools/listeners/kafka/compaction/base_format.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class PassInput {
 public:
  PassInput(CompactionPass& pass, TopicFormat format);

  /// Without an old base, all three are the first offset of the log.
  [[nodiscard]] const BaseOffsets& old_offsets() const { return old_; }
  /// Returns the offset at the mark.
  [[nodiscard]] std::int64_t end_offset() const { return end_offset_; }

  /// Visits the batches that end after `offset`, until `visit` returns false. The entry of a native
  /// client comes as a record without a key, as in a fetch.
  void scan(std::int64_t offset, const std::function<bool(const BaseItem&)>& visit);
  /// The same for the batches that follow the end of a shorter pass.
  void scan_later(const std::function<bool(const BaseItem&)>& visit);

 private:
  [[nodiscard]] BaseItem item_of(const CountedEntry& entry);

  CompactionPass& pass_;
  const TopicFormat format_;
  std::optional<BaseScanner> base_;
  BaseOffsets old_;
  std::int64_t end_offset_ = 0;
  std::string wrapped_;
};

}  // namespace sluice::kafka
