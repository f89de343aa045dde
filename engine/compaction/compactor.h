// The class that you write to compact a log. compaction.h runs it.
//
// A compacted log is a *base*, followed by the log. The base is a file with whatever survives of
// the trimmed entries, in a format of your choice. A *pass* makes a new base from the old one and
// the entries up to a *mark*. Each node makes its own passes or fetches the base of another node,
// so the bytes of two nodes may differ.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "engine/local/group_view.h"
#include "engine/replica/state_machine.h"

#pragma GCC visibility push(default)
namespace sluice {

struct CountedEntry : LogEntry {
  std::uint64_t data_before = 0;  // the number of data entries before `index`, with trimmed ones
};

struct PassInfo {
  GroupId group{};
  BaseView old_base{};  // its index is 0 in the first pass
  Index mark{};         // the index of the new base
  /// The leader's clock at the mark, since 1970. It is the same on every node.
  std::uint64_t time_ns = 0;
  /// The number of data entries before the entries of this pass, and before the mark.
  std::uint64_t first_count = 0, end_count = 0;
  std::uint64_t log_bytes = 0;  // about the stored size of these entries
  /// The last entry with data before the entries of this pass, and before the mark. 0: none.
  Index previous_data_index{}, data_index{};
  Retention retention{};  // of the group, with this node's values for Retention::kAsConfigured
  /// The disk is short of room, so spare nothing that may go. If a base has not fitted, `mark` is
  /// the end of a batch before the real mark, and the counts and indexes above end with that batch.
  bool lacks_room = false;
};

/// The input and the output of one pass. The functions block. They throw SnapshotError if a file
/// fails or the pass is cancelled: let it pass. The result of such a pass is never used.
class CompactionPass {
 public:
  virtual ~CompactionPass() = default;
  [[nodiscard]] virtual const PassInfo& info() const = 0;

  /// Fills `buffer` with verified bytes of the old base, and returns its size. Returns less only
  /// at the end of the base. The last 256 KiB are cached, so small reads in order are cheap.
  [[nodiscard]] virtual std::size_t read_base(std::uint64_t offset,
                                              std::span<std::byte> buffer) = 0;
  /// Returns the next entries between the old base and the mark, or none at the end. They are valid
  /// until the next call of next_entries() or rewind().
  [[nodiscard]] virtual std::span<const CountedEntry> next_entries() = 0;
  /// Makes next_entries() begin again.
  virtual void rewind() = 0;
  /// Keeps up to `bytes_max` of the entries in memory, so that they need no disk after rewind().
  /// Call it before next_entries().
  virtual void cache_entries([[maybe_unused]] std::size_t bytes_max) {}

  /// Appends to the new base.
  virtual void write(std::span<const std::byte> bytes) = 0;
  /// Returns true if the pass should end. Check it while you wait for something else.
  [[nodiscard]] virtual bool is_cancelled() const = 0;
  /// Lets threads that wait for this core run, as the reads and write() do. Call it a few times in
  /// each millisecond of a long computation. Most calls only read the clock.
  virtual void give_way() {}
  /// Returns for how much of the time from `since_ns` to the mark the cluster existed only in a
  /// backup. Take it off an age, so that a restore expires nothing. PassInfo::retention includes
  /// it.
  [[nodiscard]] virtual std::uint64_t paused_ns([[maybe_unused]] std::uint64_t since_ns) const {
    return 0;
  }
  /// In a shorter pass (PassInfo::lacks_room): returns the next entries between its end and the
  /// real mark, or none at that mark. They stay in the log, so the base needs no value that they
  /// replace. They are valid until the next call, and rewind() makes them begin again too.
  [[nodiscard]] virtual std::span<const CountedEntry> later_entries() { return {}; }
};

/// The node stores it with the new base.
struct PassResult {
  /// Asks for another pass at this time since 1970, also without new entries: for example, when a
  /// tombstone expires. 0: none is needed.
  std::uint64_t again_at_ns = 0;
  std::array<std::uint64_t, 2> notes{};  // for BaseView::notes
};

class Compactor {
 public:
  virtual ~Compactor() = default;
  /// Writes the new base. The old base and the entries are deleted afterwards, so copy whatever you
  /// cannot judge yet. After an exception nothing changes: the node reports it, and tries again
  /// after a pause.
  ///
  /// Thread    One of the node's pool (Config::compaction_threads). It may block, but other groups
  ///           wait meanwhile. Only passes of different groups can run at the same time.
  virtual PassResult compact(CompactionPass& pass) = 0;
};

}  // namespace sluice
#pragma GCC visibility pop
