// Tells if the disk accepts writes. A node whose disk is blocked for long gives up its leadership
// and does not campaign (S23, S36).
//
// There are two reasons, independent of each other, and each holds or does not:
//
//   reason  begins                                      ends
//   full    a chunk finds the disk full                 a chunk finds room
//   hung    at a tick: an operation is awaited, and     at a tick: an operation completed since the
//           none completed since the last tick          last tick, or none is awaited
//
// A chunk's write is always awaited. A step that prepares a segment may take long, and is awaited
// only if a chunk found no room since the last tick.
#pragma once

#include <cstdint>
#include <utility>

namespace sluice::storage {

class StallWatch {
 public:
  // What a chunk that looked for room found.
  void on_room() { full_ = false; }
  void on_no_room_yet() { room_awaited_ = true; }
  void on_disk_full() { full_ = true; }

  /// A write or a sync completed, also in part.
  void on_completed() { ++completions_; }

  struct Operations {
    bool write_inflight = false;
    bool step_inflight = false;         // of SegmentPreparer, or one that waits for descriptors
    std::uint64_t steps_completed = 0;  // SegmentPreparer::completions()
  };
  void tick(const Operations& now) {
    const bool room_awaited = std::exchange(room_awaited_, false);
    const bool awaited = now.write_inflight || (room_awaited && now.step_inflight);
    const std::uint64_t completions = completions_ + now.steps_completed;
    const bool any_completed = std::exchange(completions_seen_, completions) != completions;
    hung_ = awaited && !any_completed;
  }

  [[nodiscard]] bool full() const { return full_; }
  [[nodiscard]] bool blocked() const { return full_ || hung_; }

 private:
  bool full_ = false;
  bool hung_ = false;
  bool room_awaited_ = false;  // since the last tick
  std::uint64_t completions_ = 0;
  std::uint64_t completions_seen_ = 0;  // at the last tick, steps included
};

}  // namespace sluice::storage
