// The deleted groups of a shard, one bit each, and their records in the stream.
//
// A bit is set only when the deletion is committed. That stays true for ever, so a node may take
// the bit from any peer, without a leader or a term.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>

#include "engine/storage/group_commit.h"
#include "segments/deleted_page.h"
#include "wire/ids.h"

namespace sluice::group {

class DeletedGroups {
 public:
  struct Page : segments::DeletedPage {
    bool write_due = false;  // its record lacks some bits
    std::uint32_t news = 0;  // count() after its last change
  };

  explicit DeletedGroups(storage::GroupCommit& commit) : commit_(commit) {}
  /// What recovery found.
  void restore(const std::map<GroupId, segments::DeletedPage>& pages);

  void add(GroupId group);
  [[nodiscard]] bool has(GroupId group) const;
  /// Its bit is set, and its page is in the stream as it is now.
  [[nodiscard]] bool has_written(GroupId group) const {
    return has(group) && !pages_.at(Page::first_of(group)).write_due;
  }
  [[nodiscard]] std::uint32_t count() const { return count_; }
  /// By their first group.
  [[nodiscard]] const std::map<GroupId, Page>& pages() const { return pages_; }

  /// Remembers the last entry of a deleted log that a backup should have; 0: none. Only the first
  /// call for a group counts.
  void note_end(GroupId group, Index end);
  /// Returns nothing after a restart, after many later deletions, or if this node had no copy.
  [[nodiscard]] std::optional<Index> end_of(GroupId group) const;

  /// Appends the pages that changed. False: there was no room for all of them.
  [[nodiscard]] bool write_due();
  /// Appends the pages again that lie where `moves` says yes. False: likewise.
  [[nodiscard]] bool move_records(const std::function<bool(const segments::Location&)>& moves);

 private:
  [[nodiscard]] bool write(GroupId first, Page& page);

  storage::GroupCommit& commit_;
  std::map<GroupId, Page> pages_;
  std::uint32_t count_ = 0;
  std::map<GroupId, Index> ends_;
  std::deque<GroupId> ends_order_;  // the oldest first
};

}  // namespace sluice::group
