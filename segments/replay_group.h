// The log of one group during a replay: cuts, trims and moves (replay.h). Only Replay uses this.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "segments/block_queue.h"
#include "segments/replay.h"

namespace sluice::segments {

struct Replay::Building {
  struct Held {
    GroupIndex::Entry entry;
    BatchFacts facts;
    std::uint64_t previous_checksum = 0;
    std::uint32_t largest_bytes = 0;
    std::uint32_t first_stamp_s = 0;  // of a span
  };
  using Places = std::map<Index, Held>;  // by the first index; they do not overlap

  Building(GroupId group, const Replay& owner) : id(group), replay(owner) {}

  GroupId id;
  const Replay& replay;
  GroupState state;
  TrimPoint trim;                     // newest; zeros if there is none
  std::vector<SnapshotPiece> pieces;  // since the newest trim
  /// In the order of the log. Where a batch moved away, and its old place is gone, there is a gap.
  BlockQueue<Held, 16> log;
  std::vector<Held> moved;      // as they came
  Index moved_last;             // the highest index among them
  std::map<Epoch, Epoch> cuts;  // by segment: the oldest one with batches that something in it cut
  std::vector<GroupIndex::Entry> spans;  // all that were added

  void add(const Held& held);
  void add_moved(const Held& held);
  /// `previous_checksum`: of the batch before `from`.
  void cut(Index from, Epoch by, std::uint64_t previous_checksum = 0);
  void begin_at(const TrimPoint& point);
  /// The batches of a run, or the runs of a span. Of a span that cannot be read: none.
  [[nodiscard]] std::vector<Held> parts_of(const Held& folded) const;
  [[nodiscard]] bool finish();

 private:
  void note_cut(Epoch by, const GroupIndex::Entry& batch) {
    // The place from which it moved may be there yet.
    const Epoch from = batch.moved ? Epoch(1) : batch.location.epoch;
    if (from >= by) return;
    Epoch& oldest = cuts.try_emplace(by, from).first->second;
    oldest = std::min(oldest, from);
  }
  [[nodiscard]] std::vector<Held> cut_one(const Held& held, Index from, Epoch by,
                                          std::uint64_t previous_checksum);
  template <class Take>
  [[nodiscard]] bool take_unmoved(const Held& held, const Places& newer, Take&& take) const;
  template <class Take>
  [[nodiscard]] bool take_rest_of_gap(const Held& gap, const Places& newer, Take&& take) const;
  [[nodiscard]] bool append(const Held& held);
};

}  // namespace sluice::segments
