// Frees segments that hold little that is alive, by writing it again at the end of the stream
// (segment cleaning: Rosenblum and Ousterhout, "The Design and Implementation of a Log-Structured
// File System", 1991, §3).
//
// Without it, one entry of a quiet group would keep a whole segment of its busy neighbours. Dense
// segments stay where they are: a large old log is not copied about.
//
//   kIdle    a look once a second: is enough space taken by dead records? A segment is worth it if
//            those that cleaning makes are denser: how dense depends on what others write meanwhile
//   kStates  hard states, trims, snapshots and peers of the chosen segments are written again
//   kSearch  their live batches are looked up in the groups' indexes, some thousands a tick
//   kMove    they are read and appended, at the pace of the disk's scheduler
//
// So each batch soon lies in a dense segment, and does not move again. On a full disk batches move
// into the reserve, a segment or so in each pass, until the freed segments have made it whole again
// (SegmentLog::sparse_segments()). The other threads of the node clean in the same way meanwhile.
//
// Damaged segments are cleaned however dense they are. That verifies each live batch in them. The
// damaged ones stay behind until they are repaired (engine/upkeep).
//
// Nothing is lost if the node dies at any moment: a record is released when its copy is in a chunk,
// and a segment goes when that chunk is durable (SegmentLog).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "engine/group/groups.h"
#include "engine/io/io.h"
#include "engine/replication/peer_directories.h"
#include "engine/storage/group_commit.h"
#include "engine/storage/read_window.h"

namespace sluice::upkeep {

class Cleaner : private storage::ReadWindow::Events {
 public:
  /// All outlive this. on_failure: a segment cannot be opened or read at all.
  Cleaner(io::Io& io, storage::GroupCommit& commit, group::Groups& groups,
          replication::PeerDirectories& peers, std::function<void(const std::string&)> on_failure);

  /// Once per tick.
  void tick();
  /// Passes of compaction are about to trim logs of this size.
  void expect_trims(std::uint64_t bytes) { expected_bytes_ = bytes; }
  /// See Groups::mark_leaving().
  void let_groups_go();
  /// See Groups::insert().
  void on_inserted(const group::Group& group) { group_ += group.position <= group_ ? 1u : 0u; }
  /// Begins nothing more. Run the Io until gone().
  void stop() { stopping_ = true; }
  [[nodiscard]] bool gone() const { return !window_.reading(); }

 private:
  enum class State : std::uint8_t { kIdle, kStates, kSearch, kMove };
  /// A batch that is to move, if it is still there by then.
  struct Move {
    segments::Location at;
    GroupId group;
    Index first;
  };

  [[nodiscard]] bool is_chosen(Epoch epoch) const;
  /// True if batches of the entry may lie in a chosen segment, and can be found there.
  [[nodiscard]] bool is_chosen(const segments::GroupIndex::Entry& entry) const;
  void choose();
  [[nodiscard]] bool awaits_trims() const;
  void move_states();
  void search();
  void unfold_ahead(std::size_t position);
  void on_turn();
  void read();
  void append();
  [[nodiscard]] bool append(const Move& move);
  void on_read(storage::ReadWindow& window, int error) override;

  io::Io& io_;
  std::uint64_t expected_bytes_ = 0;
  storage::GroupCommit& commit_;
  group::Groups& groups_;
  replication::PeerDirectories& peers_;
  std::function<void(const std::string&)> on_failure_;
  storage::ReadWindow window_;
  storage::DiskScheduler::Flow flow_{commit_.scheduler(), DiskWork::kClean, [this] { on_turn(); }};

  State state_ = State::kIdle;
  std::vector<Epoch> chosen_;  // by epoch
  std::size_t group_ = 0;      // kSearch: the group that is looked at, from this index on
  Index from_;
  std::vector<Move> moves_;  // by place
  std::size_t next_ = 0;     // of moves_
  std::size_t read_to_ = 0;  // those below are in the window
  bool full_ = false;        // the disk was, when the pass began
  bool evacuates_ = false;   // the chosen segments are damaged
  bool has_moved_ = false;   // a batch, in this pass or the last
  bool stopping_ = false;
  std::uint64_t next_look_ns_ = 0;
};

}  // namespace sluice::upkeep
