// The aborted transactions of one partition. Copies share their memory, so a copy is cheap, and any
// thread may read its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/state/paged_set.h"

namespace sluice::kafka {

/// The transactional batches of a producer from offset `first` to `last` are aborted. `first` can
/// lie before the first of them. `last` is usually the offset of the marker.
struct AbortedRange {
  /// After a restore, a range of all producers covers the records that the state does not know.
  static constexpr std::int64_t kAllProducers = -1;

  std::int64_t producer_id = 0;
  std::int64_t first = 0;
  std::int64_t last = 0;
};

struct AbortedRangeRules {
  using Entry = AbortedRange;
  using Key = std::pair<std::int64_t, std::int64_t>;
  /// Readers have a copy, so an abort copies one page, and the list of the pages.
  static constexpr std::size_t kPageEntriesMax = 1024;
  static Key key_of(const AbortedRange& range) { return {range.producer_id, range.last}; }
  static std::int64_t stamp_of(const AbortedRange& range) { return range.last; }
};

class AbortedRanges {
 public:
  /// Returns true if the transactional batch at `offset` is aborted, whatever its marker says.
  [[nodiscard]] bool covers(std::int64_t producer_id, std::int64_t offset) const;
  [[nodiscard]] std::size_t size() const { return ranges_.size(); }
  /// Returns true if a range ends below `offset`.
  [[nodiscard]] bool has_below(std::int64_t offset) const { return ranges_.has_below(offset); }
  /// Returns a view of the ranges, ascending by producer and then by `last`.
  [[nodiscard]] auto all() const { return ranges_.entries(); }

  /// Ignores empty ranges. Precondition: the ranges of one producer do not overlap.
  void add(std::span<const AbortedRange> ranges);
  void add(const AbortedRange& range) { add(std::span(&range, 1)); }
  /// Drops the ranges that end below `offset`.
  void drop_below(std::int64_t offset);

 private:
  [[nodiscard]] bool has(std::int64_t producer_id, std::int64_t offset) const;

  PagedSet<AbortedRangeRules> ranges_;
};

/// Makes the list of aborted transactions for one partition of a fetch. A client skips a producer's
/// batches from a listed offset until an abort marker. The list follows from the batches that are
/// sent, so it also holds if a marker is repeated, or was compacted away.
class AbortedList {
 public:
  struct Entry {
    std::int64_t producer_id = 0;
    std::int64_t first_offset = 0;
  };

  /// Call one of these for each transactional batch, in order. If add_batch() returns false, end
  /// the answer before this batch: the log has lost a marker, so the client would skip it.
  [[nodiscard]] bool add_batch(const AbortedRanges& aborted, std::int64_t producer_id,
                               std::int64_t base_offset);
  void add_marker(std::int64_t producer_id, bool commits);

  [[nodiscard]] const std::vector<Entry>& entries() const { return entries_; }

 private:
  std::vector<Entry> entries_;
  std::vector<std::int64_t> skipped_;  // the producers that the client skips; ascending
};

}  // namespace sluice::kafka
