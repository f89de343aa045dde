// One run of `sluice backup`.
//
//   1. It asks for the end of each log, holds the entries that it lacks, and copies up to there.
//   2. The latest time among these entries is the cut.
//   3. It asks for the ends again, and copies the entries up to the cut.
//
// Step 1 has all that was acknowledged before the run. Step 3 makes the groups fit together: if an
// entry of the backup was sent after another one was acknowledged, that one has an earlier time.
//
// Among many logs, those that rest are not asked (quiet_logs.h). If the backup has their ends, the
// run leaves them alone.
//
// The holds keep the start of each log where it was in step 1. A later start, or a deletion, may
// result from entries after the cut. If the run meets one, it repeats the steps with a new cut. In
// the last try, a deletion in step 1 moves the cut, and one after it waits for the next run.
//
// The run of an archive needs no holds, and also reads the end of a deleted log (taker_archive.cc).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/backup/log_at.h"
#include "tools/backup/quiet_logs.h"
#include "tools/backup/read_queue.h"
#include "tools/backup/store.h"
#include "tools/backup/survey.h"
#include "tools/cli/progress.h"

namespace sluice::tools::backup {

/// The log does not continue the backup.
struct OtherHistory : Failure {
  using Failure::Failure;
};

class Taker {
 public:
  /// After a run that fails, the next one needs the same `holds`, which still keep its entries.
  Taker(Endpoint& source, Holds& holds, StoreWriter& store)
      : source_(source), holds_(holds), store_(store), manifest_(store.manifest()) {}

  /// `only`: rising; empty: as before, or all. Returns the number of new entries of clients.
  /// The run leaves out the groups of `except`, and those that fail. `before_end` gets the time of
  /// the run. What it writes is there whenever the run has ended.
  std::uint64_t run(const std::vector<GroupId>& only, const std::set<GroupId>& except,
                    const std::function<void(std::uint64_t time_ns)>& before_end);
  /// Before the first run of a cluster into an archive: writes the manifest of a new one, or throws
  /// unless the cluster continues it. With `adopts`, it need only be the same cluster.
  void claim(bool adopts);
  /// Returns the last survey of the run.
  [[nodiscard]] const Survey& surveyed() const { return survey_; }
  /// Returns the reason for each group that failed.
  [[nodiscard]] const std::map<GroupId, std::string>& failed() const { return failed_; }

 private:
  using Ends = std::map<GroupId, Index>;

  [[nodiscard]] LogAt log_at(GroupId group) { return {source_, group, &holds_}; }
  void match_cluster(const std::vector<GroupId>& only);
  void match_founding() const;
  [[nodiscard]] bool has_identities() const {
    return manifest_.founding != 0 && survey_.founding != 0;
  }
  void look_for_link(const Ends& ends);
  [[nodiscard]] bool is_linked(GroupId group, Index end);
  /// The three steps. Returns the cut, or nothing if another try is needed and allowed.
  [[nodiscard]] std::optional<std::uint64_t> take_cut(std::uint64_t began_ns, bool is_last_try);
  /// Leaves out scratch groups, the groups that are deleted, and those that fail.
  [[nodiscard]] Ends find_ends(std::span<const GroupId> groups);
  /// Removes the quiet logs from `groups`. Returns the ends of those that have changed, and notes
  /// the others in unchanged_.
  [[nodiscard]] Ends sort_out_quiet(std::vector<GroupId>& groups);
  [[nodiscard]] bool has_whole_log(const QuietEnd& end) const;
  void take_groups(std::uint64_t cut_ns);
  /// Returns the groups that have gone since the backup last had a record of them.
  [[nodiscard]] std::set<GroupId> find_deleted(const Ends& ends) const;
  void drop_or_defer(std::set<GroupId> gone, std::uint64_t cut_ns);
  /// Ends their logs in the backup, and notes the gaps.
  void drop_groups(const std::set<GroupId>& groups);
  void add_gap(const Gap& gap);
  /// Can raise the ends, so that they include the trims that the logs have applied.
  void hold_groups(Ends& ends, bool is_before_cut);
  void note_settings();
  void note_names();
  void note_torn();
  void end_run(std::uint64_t cut_ns);
  /// Returns the groups that were deleted meanwhile.
  [[nodiscard]] std::set<GroupId> take_logs(const Ends& ends, std::uint64_t cut_ns);
  /// Notes it if `step` fails for the group. Returns false if the group was deleted.
  bool try_group(GroupId group, const std::function<void()>& step);
  /// Returns the last index that the backup has.
  [[nodiscard]] Index own_end(GroupId group) const;
  [[nodiscard]] ReadQueue::Request request_for(GroupId group, Index from,
                                               std::uint32_t count_max = 0) const;
  /// Returns true if the last batches are the same, and false if the log's is trimmed.
  bool compare_ends(GroupId group, const Piece& last) const;
  void begin_log(GroupId group, Index end, std::uint64_t cut_ns);
  /// Returns false at the cut.
  bool take_piece(GroupId group, const Piece& piece, Index end, std::uint64_t cut_ns);
  /// Returns false at the cut.
  bool take_batches(GroupId group, std::span<const std::byte> batches, Index end,
                    std::uint64_t cut_ns);
  void classify_gaps(BatchView data);
  void begin_anew(GroupId group, const client::LogStart& start);
  void write_start(GroupId group, const client::LogStart& start, bool has_state,
                   bool is_anew = false);
  // taker_archive.cc
  [[nodiscard]] bool is_archive() const { return manifest_.archive != 0; }
  /// Throws OtherHistory unless group 0 has the last ticket of the archive.
  void match_ticket();
  /// Gives up the end of the log in the archive. Its next read begins at its start.
  void take_anew(GroupId group);
  /// Reads what the nodes keep of these deleted logs. It completes `lasts`.
  void take_last_entries(const std::set<GroupId>& groups, std::map<GroupId, Index>& lasts);
  [[nodiscard]] bool ends_as_archived(GroupId group) const;
  // snapshots.cc
  /// The log must be taken up to before this index, or its newest snapshot cannot be restored.
  [[nodiscard]] Index snapshot_end(GroupId group) const;
  /// Asks for many groups at once, so that take_snapshot() need not ask for each.
  void find_stateless(const Ends& ends);
  void take_snapshot(GroupId group);
  void take_snapshot_from(GroupId group, const std::vector<NodeId>& nodes);
  /// The code says if this node cannot give it.
  [[nodiscard]] client::SnapshotPiece read_snapshot(const client::SnapshotOptions& options);
  /// Returns false if the node stopped giving them.
  bool take_pieces(GroupId group, NodeId node, const client::SnapshotPiece& first);

  Endpoint& source_;
  Holds& holds_;
  StoreWriter& store_;
  Manifest& manifest_;
  Survey survey_;
  std::set<NodeId> silent_;         // Each question to these nodes would cost a time-out.
  std::set<GroupId> stateless_;     // they had no snapshot to give when this step began
  std::vector<GroupId> unchanged_;  // when this step began; rising
  std::set<GroupId> except_;
  std::set<GroupId> missed_;  // they exist, and are in except_ or in failed_
  std::map<GroupId, std::string> failed_;
  std::set<GroupId> scratch_;        // the backup treats them as deleted
  std::set<GroupId> dropped_;        // by this run
  std::uint32_t first_unseen_ = 0;   // no earlier run knew the groups from this number on
  std::uint64_t deleted_ns_ = 0;     // when this run last found a group deleted
  std::set<GroupId> after_gap_;      // no data has followed their last gap yet
  GroupNames names_in_logs_;         // that the batches of this run have given
  std::map<GroupId, Index> needed_;  // by the snapshots of this run
  std::uint64_t latest_ns_ = 0;      // of the batches of this run
  std::uint64_t entries_ = 0;
  ProgressBar bar_;
  std::uint64_t indexes_done_ = 0, indexes_wanted_ = 0;  // of all groups, for the bar

  // Of the present try:
  std::map<GroupId, Index> first_at_cut_;  // each log began there, or later
  std::set<GroupId> torn_;                 // trimmed, perhaps after the cut
  std::uint32_t numbers_at_first_ = 0;     // Survey::numbers when it began
  bool has_met_deletion_ = false;          // of a log that may have existed at the cut
  bool is_first_try_ = true;
  bool is_cut_reached_ = true;  // false: an entry's time is in the future, so the cut ends no log
};

}  // namespace sluice::tools::backup
