// Reads batches back from disk for one follower that is behind the newest chunks in memory, and
// keeps them until they are sent.
//
//          read()                    it has ended                take_ready()
//   idle ----------> reading for G ---------------> ready for G -------------> idle
//
// The link calls find() for each batch that is not in memory, and read() for the first that no
// window has. An event tells it when to try again.
//
// There are two windows: the next read fills one while the bytes of the other leave. A follower
// that is behind has to get its batches faster than new ones are written.
//
// Invariants:
// 1. At most one read is under way, because live writes need the disk, too.
// 2. A window is not filled again while a frame refers to its bytes. That holds for frames on their
//    way and for the one that is being made.
// 3. find() returns only bytes that match the checksum in the index (S28).
// 4. Reads keep the pace of the disk's scheduler (storage/disk_scheduler.h, move_credit.h).
// 5. A read leaves out what lies between the wanted batches, unless that is little.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/group/group.h"
#include "engine/io/io.h"
#include "engine/replication/move_credit.h"
#include "engine/storage/group_commit.h"
#include "engine/storage/read_window.h"
#include "wire/ring.h"

namespace sluice::replication {

class CatchUpReader : private storage::ReadWindow::Events {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    /// Batches are ready, or the pace allows another read: a frame should be made.
    virtual void on_catch_up_due() = 0;
    /// The group was trimmed while its batches were being read. The follower needs others now.
    virtual void on_trimmed(group::Group& group) = 0;
    /// Descriptors or memory were lacking for the group's read (S51). It has to ask again later.
    virtual void on_read_postponed(group::Group& group) = 0;
    /// A file of the log cannot be opened or read at all: the node must stop.
    virtual void on_log_damaged(const std::string& what) = 0;
  };

  struct Options {
    NodeId peer;
    std::uint32_t batch_bytes_max = 0;
  };

  CatchUpReader(io::Io& io, const Options& options, storage::GroupCommit& commit, Events& events);

  /// The link begins to make a frame. Until the next call, windows keep the bytes that find()
  /// returned, and only the first read() has an effect: what prevents a read for one group prevents
  /// it for the others, too, and there may be thousands.
  void begin_frame() {
    for (Slot& slot : slots_) slot.in_frame = false;
    asked_ = false;
  }

  struct Found {
    std::span<const std::byte> bytes;
    std::uint32_t* references = nullptr;  // how many sends refer to the window
  };
  /// The batch at `position` of the group's index. `bytes` is empty if no window has the batch, or
  /// if it is damaged.
  [[nodiscard]] Found find(const group::Group& group, std::size_t position);

  /// The follower needs the batch of `asking` at `position`, which is only on disk. Begins a read
  /// if one may begin now, for this group or for one of `waiting`: groups that wait for the link. A
  /// folded or damaged batch has to wait (storage/obstacles.h).
  void read(group::Group& asking, std::size_t position, const Ring<group::Group*>& waiting);

  /// True while batches of this group are being read.
  [[nodiscard]] bool reads_for(const group::Group& group) const {
    return state_ == State::kReading && group_ == &group;
  }
  /// True if read() can begin nothing now: a read is under way, or the pace forbids the next one.
  [[nodiscard]] bool must_wait() const {
    return state_ == State::kReading || (only_moves_ ? move_flow_ : flow_).waits();
  }
  /// The group whose batches were read, if a read ended since the last call. Otherwise nullptr.
  group::Group* take_ready() {
    if (state_ != State::kReady) return nullptr;
    state_ = State::kIdle;
    return group_;
  }

  /// See Groups::mark_leaving().
  void let_groups_go() {
    if (group_ != nullptr && group_->leaves) group_ = nullptr;
  }

  /// Begins no further read. Run the Io until gone().
  void stop() { stopping_ = true; }
  [[nodiscard]] bool gone() const { return state_ != State::kReading; }

 private:
  enum class State : std::uint8_t { kIdle, kReading, kReady };

  struct Slot {
    /// True if the window may be filled again.
    [[nodiscard]] bool is_free() const { return window.idle() && !in_frame && !awaited; }

    storage::ReadWindow window;
    bool in_frame = false;  // the frame that is being made refers to its bytes
    bool awaited = false;   // a waiting group needs its batches next; set by choose()
  };
  /// A batch in the index of a group.
  struct BatchPlace {
    group::Group* group;
    std::size_t position;
    [[nodiscard]] const segments::Location& location() const {
      return group->index.batch(position).location;
    }
  };
  /// A part of a segment.
  struct Range {
    Epoch epoch;
    std::uint64_t begin = 0, end = 0;
  };

  [[nodiscard]] BatchPlace choose(const BatchPlace& asking, const Ring<group::Group*>& waiting);
  [[nodiscard]] std::optional<BatchPlace> next_on_disk(group::Group& group) const;
  [[nodiscard]] std::optional<BatchPlace> first_unread(BatchPlace place);
  [[nodiscard]] bool needs_read(const BatchPlace& place) const;
  [[nodiscard]] bool is_moved(const BatchPlace& place) const;
  [[nodiscard]] bool has_only_moves(const BatchPlace& asking, const Ring<group::Group*>& waiting);
  void charge(std::uint64_t size_bytes);
  void start(storage::ReadWindow& window, const BatchPlace& first);
  [[nodiscard]] bool plan_wanted(storage::ReadWindow& window, const BatchPlace& first);
  void plan_whole(storage::ReadWindow& window, const BatchPlace& first);
  void account(const Range& range);
  void on_turn();
  void on_read(storage::ReadWindow& window, int error) override;
  void fail(const std::string& what);

  io::Io& io_;
  Options options_;
  storage::GroupCommit& commit_;
  Events& events_;

  std::array<Slot, 2> slots_;
  State state_ = State::kIdle;
  group::Group* group_ = nullptr;  // being read for, or ready; no meaning while idle
  std::vector<BatchPlace>
      wanted_;  // the first unread batch of each waiting group; only within read()

  storage::DiskScheduler::Flow flow_, move_flow_;
  MoveCredit move_credit_;
  bool only_moves_ = false;  // the last read() had the pace of moves
  Range last_read_;
  std::uint64_t reads_ = 0;
  bool asked_ = false;  // read() was called since begin_frame()
  bool stopping_ = false;
};

}  // namespace sluice::replication
