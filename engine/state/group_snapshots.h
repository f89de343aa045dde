// The snapshots of one group: those on this node, and those that other nodes offer. It decides
// which of them count. It reads and writes no file.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/state/context.h"
#include "engine/state/replica_set.h"
#include "engine/state/room_rules.h"
#include "engine/state/snapshot_files.h"

namespace sluice::state {

/// Where a position stands to the committed log.
enum class Place : std::uint8_t {
  kInLog,    // the log continues it
  kTrimmed,  // entries behind it are gone
  kAhead,    // the log may still reach it
  kFolded,   // not known before its run is unfolded
  kForeign,  // the log has another history
};
[[nodiscard]] Place place_of(const segments::TrimPoint& position, const group::Group& group);
/// The same, and after kFolded the run is unfolded.
[[nodiscard]] Place look_up(const segments::TrimPoint& position, const group::Group& group,
                            storage::Obstacles& obstacles);

[[nodiscard]] inline Index index_of(const segments::Snapshot& snapshot) {
  return snapshot.position.prev_index;
}

/// Counts the committed bytes of data behind an index, each batch once.
class Growth {
 public:
  void count(const group::Group& group, Index from);
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  Index from_, to_;
  std::uint64_t bytes_ = 0;
};

class GroupSnapshots {
 public:
  struct Stored {
    enum class State : std::uint8_t {
      kUnread,     // only its name is known
      kWhole,      // the file is durable
      kConfirmed,  // the log is committed and durable up to it, too
      kRejected,   // it is damaged, or of another history
    };
    segments::Snapshot snapshot{};
    std::uint64_t file_bytes = 0;  // with its room for growth
    State state = State::kUnread;
    NodeId source{};  // from which this process has fetched it
    /// Until when it stays for each node or client that fetches it.
    std::map<std::pair<NodeId, std::uint64_t>, std::uint64_t> wanted_until_ns{};
    std::optional<segments::BaseTrailer> trailer{};  // of a base; nothing: not read yet
    std::uint64_t scrub_at_ns = 0;
    bool is_damaged = false;  // it stays until there is another source
  };
  struct Offer {
    segments::Snapshot snapshot{};
    std::uint64_t heard_ns = 0;
  };

  GroupSnapshots(Context& context, group::Group& of);

  /// Compares the snapshots with the log, and gives the rules of the group their facts.
  void review();
  void add(const segments::Snapshot& snapshot, NodeId source = kNoNode);
  void reject(Index index, const std::string& why);
  /// A read has found the file damaged.
  void on_damage(Index index);
  /// Gives the group the base that its readers and passes use. review() does it too.
  void choose_base();

  /// True if the state can be had without the files of this node.
  [[nodiscard]] bool has_other_source() const;
  /// True if the headers of all files are read.
  [[nodiscard]] bool is_known() const;
  [[nodiscard]] bool has_files() const {
    return !stored.empty() || !temporaries.empty() || !part.empty() || spare_bytes || has_rejected;
  }
  /// Returns the newest snapshot that the log continues; nullptr: there is none.
  [[nodiscard]] const segments::Snapshot* usable() const;
  /// The same among the confirmed ones. Other nodes hear of this one.
  [[nodiscard]] const segments::Snapshot* held() const;
  /// Returns the bytes of log after which the next snapshot is due.
  [[nodiscard]] std::uint64_t interval_bytes() const;
  [[nodiscard]] LogSizes sizes() const;
  /// True if this node or the group is short of room.
  [[nodiscard]] bool lacks_room() const;
  /// True if that calls for a snapshot or a pass now. `has_paused`: the last one is long ago.
  [[nodiscard]] bool needs_early_one(bool has_paused) const;
  /// Returns the index of a file that is not needed any more.
  [[nodiscard]] std::optional<Index> obsolete() const;
  /// Returns a node whose offer this one should fetch; kNoNode: none.
  [[nodiscard]] NodeId source() const;
  /// False if the group is placed, and the node is none of its members.
  [[nodiscard]] bool concerns(NodeId node) const;

  group::Group& group;
  const SnapshotPaths paths;
  std::map<Index, Stored> stored;
  std::map<NodeId, Offer> offers;
  Index announced;
  Growth growth;  // behind held()
  ReplicaSet replicas;

  // The other files.
  std::vector<std::string> temporaries;  // of an earlier process
  std::string part;                      // of an unfinished download; empty: none
  Index part_index;
  std::optional<std::uint64_t> spare_bytes;  // nothing: there is no spare file
  std::uint64_t wipe_at_ns = 0;              // when it has to be blank, in a compacted log
  bool has_rejected = false;
  std::uint64_t writing_bytes = 0;  // of the file that is being written or fetched

  bool shorten_log = true;  // false: somebody else trims it, so it needs no limit
  /// RoomKeeper sets it.
  struct Room {
    struct Credit {
      std::uint64_t credit_bytes = kAnyBytes, at_ns = 0;
    };
    LogSizes log{};
    std::uint64_t free_bytes = kAnyBytes;       // of the disk, once asked; 0 if it does not tell
    std::uint64_t extra_bytes_max = kAnyBytes;  // as in DiskRoom
    std::uint64_t file_bytes_max = kAnyBytes;   // of the next base
    std::uint64_t spare_bytes_max = kAnyBytes;
    bool is_short_here = false;
    bool is_stale = false;  // the log has a new snapshot since the last look
    CreditPace pace{};
    std::map<NodeId, Credit> heard{};
    Credit told{};
    std::uint64_t throttled_until_ns = 0, hope_until_ns = 0;

    /// True if the next file may not fit, even if no other log takes any space.
    [[nodiscard]] bool lacks_next_file() const { return log.owed_bytes() > free_bytes; }
  } room;

  /// One at a time changes the files: the replica, the download or the housekeeper.
  bool busy = false;
  std::uint64_t tidy_after_ns = 0, fetch_after_ns = 0;  // after a failure
  bool tidy_failed = false;
  std::uint64_t hand_over_after_ns = 0;
  std::uint64_t base_growth_max = std::uint64_t{16} << 20;  // CompactionOptions::log_bytes_min

  /// What the replica on this node needs. The defaults are for a node without one.
  struct Needs {
    bool fetches = true;  // false: it takes its own snapshots
    Index log_from = group::kWholeLog;
    std::uint64_t lag_bytes_max = std::uint64_t{4} << 30;
    std::uint64_t snapshot_every = std::uint64_t{256} << 20;
    std::uint64_t snapshot_every_max = 0;
    bool follows = false;  // it applies the log
    NodeId only_from{};    // it takes no snapshot of another node; kNoNode: of any
    Index index_min{};     // of that node's snapshot
  } needs;

 private:
  [[nodiscard]] const segments::Snapshot* newest(Stored::State least) const;
  void confirm(Stored& file);
  /// True if the log is on disk up to this committed index. Otherwise it begins a sync.
  [[nodiscard]] bool is_durable(Index index) const;
  /// True if the first offers have come, and other nodes have not had the time for theirs.
  [[nodiscard]] bool expects_offers() const;

  Context& context_;
  std::uint64_t no_offers_ns_;  // when `offers` was last seen empty
};

/// Of all groups of a shard that have a replica, a file or an offer. One that is busy stays.
using AllSnapshots = std::map<GroupId, GroupSnapshots>;

}  // namespace sluice::state
