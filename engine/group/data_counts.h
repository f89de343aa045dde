// The number of data entries before any index of a log, and the reverse, without a read of the
// disk. Kafka's listener uses these numbers as offsets.
//
// A log is *counted* from its count mark on (wire/data_count.h). Only then does the start of the
// trimmed log store the count, which older programs cannot read. Other logs can lose it at a
// restart, and then take all trimmed entries for data. So the mark names the leader's count, and
// every replica adopts it.
//
// Where entries are missing, as after a salvage, they count as data. So a count never falls.
//
// Invariant: along start_ and steps_, indexes rise and counts never decrease.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "engine/group/data_end.h"
#include "wire/batch.h"
#include "wire/ids.h"

namespace sluice::group {

class DataCounts {
 public:
  /// A log that begins at index 1.
  DataCounts() = default;
  /// A log that begins after `trimmed`. `without_data`: from without_data_below() for this start,
  /// or for an earlier one. `data_end`: of the trimmed entries.
  DataCounts(Index trimmed, std::optional<std::uint64_t> without_data, const DataEnd& data_end);

  /// A sealed batch entered the log. Batches of data need no call.
  void add(BatchView batch);
  /// Entries from `from`, the beginning of a batch, on left the log.
  void truncate_from(Index from);
  /// The log begins at `first` now.
  void trim_to(Index first);

  /// Returns the number of data entries before `index`, with the trimmed ones. An index below the
  /// start of the log stands for the start.
  [[nodiscard]] std::uint64_t before(Index index) const {
    const Step& last = steps_.empty() ? start_ : steps_.back();
    return index >= last.index ? last.count + (index - last.index) : search(index);
  }
  [[nodiscard]] std::uint64_t trimmed() const { return start_.count; }
  /// Returns the index of the data entry with `count` such entries before it. It lies beyond the
  /// log if the log has no such entry yet. Precondition: count >= trimmed().
  [[nodiscard]] Index index_of(std::uint64_t count) const;

  /// True if the log has a count mark, which need not be committed, or has trimmed one.
  [[nodiscard]] bool is_counted() const { return mark_ != kNoMark; }
  /// Returns what a log that begins at `first` has to store. Empty: no count mark is committed.
  /// It is the number of entries without data, because that is still a lower bound if the start
  /// moves on without it.
  [[nodiscard]] std::optional<std::uint64_t> without_data_below(Index first,
                                                                Index commit_index) const;

 private:
  /// Entries without data end before `index`, and `count` data entries lie before them.
  struct Step {
    Index index;
    std::uint64_t count = 0;
  };
  static constexpr Index kNoMark{~std::uint64_t{0}};

  [[nodiscard]] std::uint64_t search(Index index) const;
  void adopt(Index mark, std::uint64_t count);

  Step start_{Index(1)};
  std::vector<Step> steps_;
  Index mark_ = kNoMark;  // of the first count mark; 0: the start of the log has the count
};

}  // namespace sluice::group
