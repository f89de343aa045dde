// Where the batches of one group lie, in index order.
//
// A recent batch has an entry of its own. Old batches are *folded*: one entry stands for a run of
// them, and the summary of their segment has their places (summary.h). So memory does not grow with
// the number of batches. Code that needs the bytes, or a position inside a run, has it unfolded.
// Old runs are folded once more: a *span* stands for the runs of many segments (digest.h). It
// unfolds into these runs.
//
// Invariants:
// 1. the first entry begins at or before first_index() and ends at or after it
// 2. entry[i + 1].first_index == entry[i].last_index + 1
// 3. terms never decrease; each entry's previous_checksum was the checksum of the one before
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>

#include "segments/block_queue.h"
#include "segments/record.h"
#include "segments/time_index.h"
#include "wire/batch.h"
#include "wire/ids.h"

namespace sluice::segments {

class GroupIndex {
 public:
  struct Entry {
    Index first_index;
    std::uint64_t header_checksum = 0;
    Term term;
    Location location;
    std::uint32_t entry_count = 0;
    BatchKind kind = BatchKind::kData;
    bool moved : 1 = false;  // it was written again since it was appended
    /// True: `folded` counts runs. They lie in the segments from its epoch to last_epoch().
    bool spans : 1 = false;
    /// Above 0: the entry stands for so many batches of data. Its checksum is that of the last one,
    /// its size is their sum, its offset is a place in the summary, and its chunk is 0.
    std::uint16_t folded = 0;
    [[nodiscard]] Index last_index() const { return first_index + (entry_count - 1); }
    /// True for a part of a run whose batches are unknown (batch_search.h).
    [[nodiscard]] bool is_gap() const { return folded != 0 && !spans && location.offset == 0; }
    /// Precondition: it is no span.
    [[nodiscard]] std::uint32_t batches() const { return folded == 0 ? 1 : folded; }
    [[nodiscard]] Epoch last_epoch() const {
      return spans ? location.epoch + location.offset : location.epoch;
    }
  };
  /// One of the runs of a span.
  struct Run {
    Entry entry;
    std::uint64_t stamp_ns = 0;       // of its last batch
    std::uint32_t largest_bytes = 0;  // of one batch
    bool has_producers = false;
  };

  /// An empty log that begins after `start`.
  explicit GroupIndex(const TrimPoint& start = {});

  [[nodiscard]] Index first_index() const { return first_index_; }
  [[nodiscard]] Index last_index() const { return end_.prev_index; }
  [[nodiscard]] Term last_term() const { return end_.prev_term; }
  /// header_checksum of the last batch: what the next one must link to. 0 for an empty new log.
  [[nodiscard]] std::uint64_t last_checksum() const { return end_.prev_checksum; }

  /// Does `batch` continue this log (index, term not lower, link)?
  [[nodiscard]] bool continues(BatchView batch) const;
  /// Precondition: continues(batch).
  void append(BatchView batch, const Location& location);
  /// The same from what is known of a batch whose bytes are elsewhere (recovery). Precondition: it
  /// continues this log, and the link was checked.
  ///   stamp_ns  of the batch; may be up to a second off
  void append(const Entry& entry, std::uint64_t stamp_ns);

  /// Batch `i` was written again, and lies at `location` now. Precondition: it is not folded.
  void move(std::size_t i, const Location& location);

  /// Replaces the entries of the run's batches by `run`. False, and no change: the log does not
  /// have all of them in the run's segment. Changes positions.
  bool fold(const Entry& run);
  /// Replaces folded entry `i` by the entries of its batches. Changes positions.
  void unfold(std::size_t i, std::span<const Entry> batches);
  /// The same for parts among which a gap may be.
  void replace(std::size_t i, std::span<const Entry> parts);
  /// The same for a span. fold() may fold some of its runs, and then return false.
  bool fold(const Entry& span, std::span<const Run> runs);
  void unfold(std::size_t i, std::span<const Run> runs);
  /// The entry at `index` was appended at stamp_ns at the latest.
  void note_time(Index index, std::uint64_t stamp_ns) { times_.insert(index, stamp_ns); }

  /// Drops the batch that begins at `from` and all after it, calling dropped(entry) for each.
  /// Precondition: `from` is the first index of an entry, or last_index() + 1.
  template <class F>
  void truncate_from(Index from, F&& dropped) {
    if (batch_count() > 0 && from <= end_.prev_index) times_.truncate_from(from);
    while (batch_count() > 0 && back().first_index >= from) {
      bytes_ -= back().location.size_bytes;
      dropped(back());
      pop_back();
    }
    end_ = batch_count() == 0 ? start_ : end_of(back());
  }

  /// The log begins at `first` now: whole batches below it go, calling dropped(entry) for each.
  /// Precondition: first <= last_index() + 1. Smaller than first_index(): nothing happens.
  template <class F>
  void trim_to(Index first, F&& dropped) {
    while (batch_count() > 0 && batch(0).last_index() < first) {
      start_ = end_of(batch(0));
      bytes_ -= batch(0).location.size_bytes;
      dropped(batch(0));
      pop_front();
    }
    if (first <= first_index_) return;
    first_index_ = first;
    times_.trim_to(first);
  }

  /// The batch that holds `index`; nullptr outside of [first_index(), last_index()].
  /// O(log n) for the n-th batch from the end: most that is asked for was appended just now.
  [[nodiscard]] const Entry* find(Index index) const;
  /// Its position among the kept batches, for walking on from there: batch(position + 1). Valid
  /// until the next trim, fold or unfold.
  [[nodiscard]] std::optional<std::size_t> position_of(Index index) const;

  /// The end of the batch before the first kept one: where a shorter log would begin.
  [[nodiscard]] const TrimPoint& start() const { return start_; }
  /// The number of entries: a folded run counts as one.
  [[nodiscard]] std::size_t batch_count() const { return old_count_ + entries_.size(); }
  [[nodiscard]] const Entry& batch(std::size_t i) const {
    return i >= old_count_ ? entries_[i - old_count_] : old_batch(i);
  }
  /// No entry from this position on is folded.
  [[nodiscard]] std::size_t recent_position() const { return old_count_; }
  /// Of all kept batches.
  [[nodiscard]] std::uint64_t size_bytes() const { return bytes_; }
  [[nodiscard]] const TimeIndex& times() const { return times_; }
  void prefetch_end() const { entries_.prefetch_end(); }
  /// Frees the room for further batches.
  void shrink_to_fit() { entries_.shrink_to_fit(); }

 private:
  [[nodiscard]] static TrimPoint end_of(const Entry& entry) {
    return {entry.last_index(), entry.term, entry.header_checksum};
  }

  [[nodiscard]] const Entry& back() const { return batch(batch_count() - 1); }
  [[nodiscard]] const Entry& old_batch(std::size_t i) const;
  void pop_back();
  void pop_front();
  void age(std::size_t count);
  void note_old();

  TrimPoint start_;
  TrimPoint
      end_;  // of the last batch: asked for with each append, so not looked up among thousands
  Index first_index_;
  std::uint64_t bytes_ = 0;
  Index old_last_;  // of old_; 0: it is empty
  std::size_t old_count_ = 0;
  BlockQueue<Entry> entries_;  // the recent ones, behind old_
  TimeIndex times_;
  /// Up to the last entry that was ever folded. An empty deque would take memory.
  std::optional<std::deque<Entry>> old_;
};

}  // namespace sluice::segments
