// Decides which entries of clients may use the reserve of a full disk.
//
// They are the small writes that lead out: offsets of consumers, who have to read a log before it
// is trimmed, the epochs of a log that only its owner can trim, and the commands that a replica
// names (ReplicaOptions::may_use_reserve). Each node tells by the batch, so nothing is stored or
// sent for this.
#pragma once

#include <cstdint>
#include <map>

#include "engine/group/group.h"
#include "segments/segment_log.h"
#include "wire/batch.h"

namespace sluice::group {

/// True if the batch of data begins with a record of engine/session/offsets.fbs.
[[nodiscard]] bool has_offsets_record(BatchView batch);
/// True if the batch is of a kind that may use the reserve.
[[nodiscard]] bool is_small_write(const Group& group, BatchView batch);

/// A leader does not know how much reserve its followers have left. An entry that they cannot take
/// would hold up the trims behind it. So each log may grow only by a part of the reserve.
class ReserveUse {
 public:
  /// A client that fails on a full disk begins new epochs, and writes nothing else.
  static constexpr std::uint32_t kEpochsInARowMax = 256;
  /// Each log gets some of them in any case. All logs of the thread share a limit for the others.
  /// It does not bind a log with a replica, or one whose records have used the reserve.
  static constexpr std::uint32_t kEpochsInARowMin = 4, kSharedEpochsMax = 1024;

  explicit ReserveUse(const segments::Options& options);

  /// For a leader whose own disk is full, or those of a majority.
  [[nodiscard]] bool admits(Group& group, BatchView batch);
  /// The batch that admits() was asked for is the last of the log now.
  void on_placed(const Group& group, BatchView batch);
  void forget(GroupId group) { logs_.erase(group); }

 private:
  struct Log {
    std::uint64_t base_bytes = 0;  // its least size since the disks are full
    Index last;                    // later data means that there was space meanwhile
    std::uint32_t epochs = 0;      // since the last data
    bool has_records = false;      // that have used the reserve
  };

  std::uint64_t growth_bytes_max_;
  std::map<GroupId, Log> logs_;
  std::uint32_t shared_epochs_ = 0;  // since a log has shown that there was space
};

}  // namespace sluice::group
