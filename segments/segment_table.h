// The segments of the stream in order of their epochs, and what is still alive in each.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>

#include "segments/chunk_builder.h"
#include "segments/record.h"
#include "wire/ids.h"

namespace sluice::segments {

/// Where a process took up the stream: the last chunk that it found and kept. Stands in the header
/// of each segment that it writes, so that a durable mark in one of them names not only a number
/// but the chunks that it counts.
struct StreamBase {
  ChunkSeq seq;  // 0 in a new stream
  std::uint64_t checksum = 0;
  Epoch first_epoch;  // of the first segment that this process makes
  bool operator==(const StreamBase&) const = default;
};

/// What is known of one segment file.
struct SegmentInfo {
  Epoch epoch;
  ChunkSeq first_seq = {}, last_seq = {};  // of its live chunks; 0 if it has none
  std::uint64_t previous_checksum = 0;     // of the chunk before the first
  std::uint64_t last_checksum = 0;         // of the last
  StreamBase base = {};                    // of the process that wrote it
  std::uint64_t live_batches = 0;          // batches in it that are in some group's log
  std::uint64_t live_others = 0;           // newest hard states, trims, snapshots and peers in it
  std::uint64_t live_bytes = 0;            // of all these records, with their descriptors
  /// That would be there again if the records were written again: between those that moved here,
  /// and behind the last chunk if no other fits there.
  std::uint64_t padding_bytes = 0;
  std::uint64_t file_bytes = 0;
  /// When it died: the chunk with what replaced the last of them.
  ChunkSeq died_in = {};
  /// The oldest segment with batches that something in this one cut (a newer leader's batch, a log
  /// start); 0: none. While such a segment has its records, this one must have them, too.
  Epoch cut_from = {};
  /// It is a stub: nothing was alive in the segments from it up to this one. 0: it has its records.
  Epoch stands_to = {};
  /// The file is not what was written. Its live records move away, and it is not used again.
  bool damaged = false;
  /// Its final summary is on disk, and the indexes use it.
  bool summarized = false;

  void note_cut(Epoch oldest) {
    if (oldest < epoch && (cut_from == Epoch{} || oldest < cut_from)) cut_from = oldest;
  }
  /// True if it has chunks in the stream, and is no stub.
  [[nodiscard]] bool has_chunks() const { return first_seq != ChunkSeq{} && stands_to == Epoch{}; }
  [[nodiscard]] bool dead() const { return live_batches + live_others == 0; }
  /// A chunk in it has records of `records_bytes`, of which `moved_bytes` moved there.
  void count_chunk(std::uint64_t chunk_bytes, std::uint64_t records_bytes,
                   std::uint64_t moved_bytes) {
    if (moved_bytes > 0 && 2 * moved_bytes >= records_bytes)
      padding_bytes += chunk_bytes - records_bytes;
  }
  /// What writing the live records again would give back.
  [[nodiscard]] std::uint64_t dead_bytes() const {
    const std::uint64_t needed = kBlockBytes + padding_bytes + live_bytes;
    return file_bytes - std::min(file_bytes, needed);
  }
};

/// Invariants:
/// 1. epochs rise from front to back; those of a gap have no file any more
/// 2. every record that is alive lies in one of them
class SegmentTable {
 public:
  void add(const SegmentInfo& segment);
  [[nodiscard]] const SegmentInfo& front() const { return segments_.front(); }
  [[nodiscard]] const SegmentInfo& back() const { return segments_.back(); }
  void pop_front();

  [[nodiscard]] bool empty() const { return segments_.empty(); }
  [[nodiscard]] std::size_t size() const { return segments_.size(); }
  [[nodiscard]] const SegmentInfo& at(std::size_t i) const { return segments_[i]; }

  void count_in(Epoch epoch, RecordKind kind, std::uint64_t size_bytes);
  SegmentInfo& count_out(Epoch epoch, RecordKind kind, std::uint64_t size_bytes,
                         std::uint32_t records = 1);
  /// The file of `epoch` goes. Precondition: nothing in it is alive.
  void forget_file(Epoch epoch);
  /// Also to change it.
  [[nodiscard]] SegmentInfo& segment(Epoch epoch);
  /// nullptr: it has no file any more, or none yet.
  [[nodiscard]] const SegmentInfo* find(Epoch epoch) const;

  /// First epoch with a live record; `active` when all before it are empty.
  [[nodiscard]] Epoch oldest_alive(Epoch active) const;

  /// The last epoch before `active` such that it and all before it hold no batch, but something
  /// else: rewriting that would free them.
  [[nodiscard]] std::optional<Epoch> held_by_others(Epoch active) const;

 private:
  [[nodiscard]] std::size_t position_of(Epoch epoch) const;
  std::deque<SegmentInfo> segments_;
};

}  // namespace sluice::segments
