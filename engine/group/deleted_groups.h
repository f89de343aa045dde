// The deleted groups of a shard, and their records in the stream: one bit each, or a range for
// whole pages of them.
//
// A bit is set only when the deletion is committed. That stays true for ever, so a node may take
// the bit from any peer, without a leader or a term.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/storage/deleted_ends_file.h"
#include "engine/storage/group_commit.h"
#include "segments/deleted_page.h"
#include "wire/ids.h"

namespace sluice::group {

class DeletedGroups {
 public:
  struct Page : segments::DeletedPage {
    bool write_due = false;   // its record lacks some bits
    std::uint32_t count = 0;  // of its bits; 0 for a range
    std::uint32_t news = 0;   // count() after its last change
  };

  DeletedGroups(storage::GroupCommit& commit, ShardId shard, std::uint32_t shards)
      : commit_(commit), shard_(shard), shards_(shards) {}
  /// What recovery found.
  void restore(const std::map<GroupId, segments::DeletedPage>& pages);

  void add(GroupId group);
  /// Calls on_added() for a group whose bit has to wait.
  void announce(GroupId group);
  [[nodiscard]] bool has(GroupId group) const;
  /// Its bit is set, and its page is on stable storage as it is now.
  [[nodiscard]] bool has_durably(GroupId group) const;

  // These return the first number of this shard, from `from` on, that
  /// is not deleted,
  [[nodiscard]] GroupId next_kept(GroupId from) const;
  /// or whose bit may not be in the stream yet,
  [[nodiscard]] GroupId next_without_record(GroupId from) const;
  /// or that lies in no range.
  [[nodiscard]] GroupId next_outside_ranges(GroupId from) const;

  /// The groups that add() has got since the last take_new().
  [[nodiscard]] bool has_new() const { return !new_.empty(); }
  [[nodiscard]] std::vector<GroupId> take_new() { return std::exchange(new_, {}); }
  [[nodiscard]] std::uint32_t count() const { return count_; }
  /// By their first group.
  [[nodiscard]] const std::map<GroupId, Page>& pages() const { return pages_; }

  /// Only the first call for a group counts.
  void note_end(const storage::DeletedEnd& end);
  /// Returns nothing after many later deletions, or if this node did not see the log's end.
  [[nodiscard]] std::optional<Index> end_of(GroupId group) const;
  /// Returns the oldest first.
  [[nodiscard]] std::vector<storage::DeletedEnd> ends() const;
  /// Rises with each new end.
  [[nodiscard]] std::uint64_t ends_noted() const { return ends_noted_; }
  /// Hears of each deleted group once, also of those that restore() takes: of `count` consecutive
  /// numbers of this shard.
  std::function<void(GroupId first, std::uint32_t count)> on_added = [](GroupId, std::uint32_t) {};
  /// True if the catalogue has a name for the group.
  std::function<bool(GroupId)> has_name = [](GroupId) { return false; };

  /// Appends the pages that changed. False: there was no room for all of them.
  [[nodiscard]] bool write_due();
  /// Replaces some whole pages by ranges. Precondition: the feature kGroupConfig is active.
  void make_ranges();
  /// Appends the pages again that lie where `moves` says yes. False: likewise.
  [[nodiscard]] bool move_records(const std::function<bool(const segments::Location&)>& moves);

 private:
  [[nodiscard]] bool write(GroupId first, Page& page);

  [[nodiscard]] GroupId own_from(GroupId from) const;
  [[nodiscard]] std::uint32_t own_count(GroupId first, const Page& page) const;
  template <class Skips>
  [[nodiscard]] GroupId next_unless(GroupId from, Skips&& skips) const;
  void make_range(GroupId first);
  void release(const Page& page);

  storage::GroupCommit& commit_;
  const ShardId shard_;
  const std::uint32_t shards_;
  std::map<GroupId, Page> pages_;
  std::set<GroupId> whole_;  // pages that have all numbers of this shard, and are no range yet
  std::vector<GroupId> new_;
  std::set<GroupId> announced_;  // and not added yet
  std::uint32_t count_ = 0;
  std::map<GroupId, Index> ends_;
  std::deque<GroupId> ends_order_;  // the oldest first
  std::uint64_t ends_noted_ = 0;
};

}  // namespace sluice::group
