// Writes one group of a backup for a new cluster. Entries keep their indexes, terms, producers and
// times. What the old cluster appended about its members and trims becomes no-ops.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/group/data_counts.h"
#include "engine/group/remembered.h"
#include "segments/snapshot_file.h"
#include "tools/backup/copy_place.h"
#include "tools/backup/plan.h"
#include "tools/backup/stream.h"
#include "wire/control.h"

namespace sluice::tools::backup {

class LogRestorer {
 public:
  /// `plan`, `stream` and `data_dir` outlive it. Unless `is_held`, it writes nothing, and only
  /// finds the end of the log.
  LogRestorer(GroupId group, const LogPlan& plan, Stream& stream, const std::string& data_dir,
              bool is_held);

  /// Takes each record of the group, in order.
  void take(std::uint64_t number, const Record& record);
  /// The properties that the records so far leave.
  [[nodiscard]] const StoredConfig& config() const { return begun_ ? config_ : members_.config; }
  /// After the last record. It appends an entry, unless the log has this name. Empty: none.
  void rename(const std::string& name);
  /// Returns the end of the new log. It gets an entry that closes its writer, if it has one, one
  /// that skips the lost tokens, if it was ever acquired, and then one for the `members`, unless
  /// that is nullptr.
  Point finish(const raft::Configuration* members);

 private:
  void take_start(const Record& record);
  void take_before_damage(const Record& record);
  void remember(BatchView batch);
  void count(BatchView batch);
  void note_writer(BatchView batch);
  void note_tokens(const Record& record);
  void begin();
  void write(BatchView batch);
  void write_entry(const ControlEntry& entry);
  void close_writer();
  void write_own(BatchView unsealed, std::uint64_t time_ns);
  void take_piece(const Record& record);
  void finish_snapshot();
  [[nodiscard]] std::string snapshot_path() const;

  GroupId group_;
  const LogPlan& plan_;
  Stream& stream_;
  const std::string& data_dir_;
  const bool is_held_;
  Point end_;
  std::uint64_t end_ns_ = 0;  // the time of the last batch that was written
  bool begun_ = false;
  OldCopyStart old_start_;
  StoredConfig config_;  // at end_, once it has begun
  std::optional<ConfigRecord> renaming_;
  std::optional<ProducerEpoch> writer_;  // that is open at end_
  std::uint64_t last_token_ = 0;         // in its batches

  // What the trimmed entries leave behind.
  group::Membership members_;
  group::ProducerTable producers_;
  group::DataEnd data_end_;
  group::DataCounts counts_;

  segments::Snapshot snapshot_;
  std::vector<std::uint64_t> piece_checksums_;
  bool takes_pieces_ = false;
};

}  // namespace sluice::tools::backup
