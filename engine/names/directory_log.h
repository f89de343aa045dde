// The directory with its log. A change is in memory at once, and its record follows in a page.
//
// Each page lands only directly behind the last one that this object has seen. So of two keepers
// at most one goes on. After a failure the memory may be wrong, and the object is of no more use.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "engine/admin/cluster.h"
#include "engine/names/directory.h"
#include "engine/names/host.h"
#include "engine/names/signal.h"

namespace sluice::names {

class DirectoryLog {
 public:
  DirectoryLog(admin::Cluster& cluster, const Host& host, GroupId group);

  /// Errors: kBadContent if the log has other entries than pages.
  Task<Outcome<void>> load();

  [[nodiscard]] GroupId group() const { return group_; }
  [[nodiscard]] Directory& directory() { return directory_; }
  [[nodiscard]] const SparePool& spares() const { return spares_; }
  /// Each page has the whole pool, so a reservation needs no further record for its spare.
  [[nodiscard]] SparePool& change_spares() {
    ++changes_made_;
    return spares_;
  }
  void put(std::string name, Entry entry);
  void drop(std::string name, Entry entry);

  /// Succeeds when the changes before this call are committed. After kNoSpace they still wait.
  Task<Outcome<void>> flush();
  /// Succeeds if no other keeper had written when it was called. It needs no room on a disk.
  Task<Outcome<void>> verify();
  /// Writes all names again, and trims the earlier pages.
  Task<Outcome<void>> checkpoint();

  [[nodiscard]] bool is_stored(const Entry& entry) const { return entry.change <= changes_stored_; }
  [[nodiscard]] bool has_changes() const { return changes_stored_ < changes_made_; }
  [[nodiscard]] bool needs_checkpoint() const;
  /// The last page found no room.
  [[nodiscard]] bool is_full() const { return is_full_; }
  [[nodiscard]] const std::optional<admin::Error>& failure() const { return failure_; }

 private:
  void fail(Errc code);
  Task<> append_pages();
  Task<Errc> append_page();
  Task<> run_checks();

  admin::Cluster& cluster_;
  const Host& host_;
  const GroupId group_;
  const ProducerId producer_;
  Directory directory_;
  SparePool spares_;
  std::deque<Record> unstored_;

  client::Condition end_{.kind = client::Condition::Kind::kLastIs};  // the last page
  std::optional<Sequence> next_;                                     // empty: no epoch yet
  std::uint64_t records_logged_ = 0;  // since the last checkpoint began; a page counts as one more
  std::uint64_t changes_made_ = 0, changes_wanted_ = 0, changes_stored_ = 0;
  std::uint64_t refusals_ = 0;  // of pages, for lack of room
  std::uint64_t checks_wanted_ = 0, checks_begun_ = 0, checks_done_ = 0;  // of the log's end
  bool is_full_ = false;
  bool appends_ = false, is_checking_ = false;
  std::optional<admin::Error> failure_;
  Signal page_end_, check_end_;
  Task<> pages_, checks_;
};

}  // namespace sluice::names
