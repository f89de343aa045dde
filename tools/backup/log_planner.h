// Follows the records of one group, and decides which of its entries a restore takes.
//
// Gaps and damage cut a group's entries into stretches. A restored log has no holes, so it is the
// beginning of one stretch. The first stretch starts at index 0, and can be empty.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/session/checkpoints.h"
#include "tools/backup/plan.h"

namespace sluice::tools::backup {

class LogPlanner {
 public:
  /// It stands for the groups that no record has named yet.
  explicit LogPlanner(std::optional<std::uint64_t> goal_ns) : goal_ns_(goal_ns) {}
  /// Returns a copy that follows this group from here on.
  [[nodiscard]] LogPlanner for_group(GroupId group, const Goal& goal) const;

  void take(std::uint64_t number, const Record& record);
  /// A run has ended at this time. It may have left the group out.
  void end_run(std::uint64_t time_ns, bool has_group);
  /// The run that has just ended may not have taken the group at its cut.
  void take_tear() { stretches_.back().is_of_torn_run = true; }
  /// Records of any group were lost here.
  void take_damage();
  /// Takes a record of a run that has not ended. It can prove that damage has spared the group.
  void take_witness(const Record& record);

  /// Adds the group to `plan`, unless it was deleted. Throws Failure if its goal makes no sense.
  void finish(const Manifest& manifest, Plan& plan);
  /// Returns the number of the record that has the first entry of `log`; 0: there is none.
  [[nodiscard]] std::uint64_t record_of_first(const LogPlan& log) const;

 private:
  enum class Gap : std::uint8_t { kNone, kTrimmed, kDamaged };  // kNone: no entry of a client
  struct Stretch {
    LogPlan plan{.first = Index(1), .last = Index(0), .snapshot_index = Index(0)};
    Index start{};  // it has the entries after this one
    Point end{};
    Index first_batch_end{};
    Gap gap = Gap::kNone;           // before it
    bool gap_is_late = false;       // the goal lies before the gap
    bool follows_end = false;       // an entry before the gap has ended the restored log
    bool gap_is_new = false;        // an earlier run could have had its entries
    bool is_in_time = false;        // it does not begin after the goal
    bool start_is_trimmed = false;  // a trim up to the goal has deleted all that is before it
    bool start_is_late = false;     // a trim after the goal has led to it
    bool is_of_torn_run = false;
    bool gap_is_compacted = false;  // compaction has trimmed all entries of the gap
    bool gap_has_state = false;     // a state machine has applied them
    bool has_state = false;
    Index compacted_from{}, switched_at{};  // at the goal, and the mark that has set it
    bool has_checkpoint = false;            // of offsets, up to the goal
  };

  void take_start(std::uint64_t number, const Record& record);
  void take_deletion(const Record& record);
  void take_batches(std::uint64_t number, const Record& record);
  void begin_stretch(std::uint64_t number, const Point& start, Gap gap);
  void take_batch(BatchView batch);
  static void take_mark(Stretch& stretch, BatchView batch);
  void take_offsets(BatchView batch);
  void take_piece(std::uint64_t number, const Record& record);

  [[nodiscard]] bool goal_is_passed() const { return reached_ || is_late_ || run_is_late_; }
  [[nodiscard]] bool is_deleted(const Manifest& manifest) const;
  /// Returns the position of the stretch that is restored.
  [[nodiscard]] std::size_t choose(Plan& plan);
  /// Returns false if the stretch has a state, and no snapshot from which it can be rebuilt.
  [[nodiscard]] bool find_snapshot(Stretch& stretch) const;
  void report_end(std::size_t chosen, const Manifest& manifest, Plan& plan) const;
  void report_gaps(std::size_t chosen, Plan& plan) const;
  void report_late_start(const Stretch& stretch, Plan& plan) const;
  [[nodiscard]] bool has_snapshot_for_gap(const Stretch& stretch) const;
  [[nodiscard]] std::string gap_text(std::size_t position) const;
  [[nodiscard]] std::string named(const std::string& text) const;
  [[noreturn]] void refuse(const std::string& why) const;

  GroupId group_;
  std::optional<std::uint64_t> goal_ns_;
  std::optional<Index> goal_index_;
  bool takes_deleted_ = false;
  std::vector<Stretch> stretches_{Stretch{}};
  std::vector<std::pair<Index, std::uint64_t>> records_;  // of batches, by rising last index

  std::uint64_t end_record_ = LogPlan{}.end_record;

  bool reached_ = false;      // no more entries are taken
  bool is_late_ = false;      // the last batch is later than the goal
  bool run_is_late_ = false;  // so is the last run that had the group
  bool has_run_ = false;
  bool runs_have_expired_ = false;
  Index last_cut_off_;               // the last entry of a client that follows the end
  Index last_early_;                 // the last such entry that was appended before the goal
  std::uint64_t first_late_ns_ = 0;  // the time of the first such entry, until its run ends
  bool end_is_in_doubt_ = false;     // that time is later than the run, so it says nothing
  std::uint64_t latest_ns_ = 0;      // of the entries of clients that are taken
  bool may_end_late_ = false;        // the times of the last ones step back
  std::optional<std::uint64_t> deleted_ns_;
  bool is_deleted_in_oldest_run_ = false;
  std::optional<backup::Gap> lost_end_;  // by the deletion

  bool is_suspect_ = false;      // no record has shown yet that the last damage spared the group
  bool damage_is_late_ = false;  // the goal lies before that damage

  std::optional<bool> has_offsets_;  // the first entry of a client decides it
  session::CheckpointReader checkpoints_;

  struct Snapshot {
    std::uint64_t record = 0;  // of its first piece; 0: none
    Index needed_index{};
  };
  Snapshot open_snapshot_;
  NeededIndex needed_;                   // by that one
  std::map<Index, Snapshot> snapshots_;  // the whole ones
  bool has_bases_ = false;               // among the snapshots
};

}  // namespace sluice::tools::backup
