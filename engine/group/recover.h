// From the files of a shard's directory to its groups: reads every segment, lets segments/recovery
// judge, and replays the live records in the order in which they were written. Blocks; start-up.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "engine/group/group.h"
#include "engine/io/io.h"
#include "engine/raft/raft.h"
#include "segments/recovery.h"
#include "segments/replay.h"
#include "segments/segment_log.h"

namespace sluice::group {

/// What the log says of one group.
struct RecoveredGroup {
  explicit RecoveredGroup(std::uint32_t producers_max) : producers(producers_max) {}

  raft::HardState hard_state;
  segments::GroupIndex index;
  ProducerTable producers;
  DataEnds data_ends;
  std::vector<PendingTrim> pending_trims;
  Retention retention;
  bool has_state = false;
  bool deleted = false;
  std::vector<raft::ConfigurationAt> configurations;  // as raft::Options has them
  std::vector<CatalogueAt> catalogues;
  segments::Location hard_state_at, trim_at;
  Epoch oldest_cut;  // as segments::GroupState has it
  std::vector<segments::Location> producers_at;
  std::uint64_t producers_checksum = 0;  // of their bytes, one behind the other

  /// The log as Raft sees it.
  [[nodiscard]] raft::LogView log_view() const;
};

struct GroupLimits {
  std::uint32_t producers_max = 0;
  /// More than any log holds uncommitted. Should it hold more all the same, and lose it to a new
  /// leader, producers with entries there have to begin anew.
  std::uint64_t uncommitted_bytes_max = 0;
  /// The caller writes again what StreamEnd::rewrite_from asks for (rewrite.h).
  bool rewrites = false;
  /// Asked often. True: recover() ends with kStoppedInStart. May be empty.
  std::function<bool()> stopped = {};
};
inline constexpr const char* kStoppedInStart = "stopped while it started";

struct Recovered {
  segments::StreamEnd end;
  std::map<GroupId, RecoveredGroup> groups;     // those that the log speaks of
  std::map<NodeId, segments::PeerState> peers;  // those that were met
  std::map<GroupId, segments::DeletedPage> deleted;
  bool torn_tail = false;
  std::uint32_t batch_bytes_max = 0;  // of the largest batch in a log
  bool direct = true;                 // storage::DiskTraits::direct
  std::string disk_warning;           // storage::DiskTraits::warning
  std::uint64_t bytes_read = 0;
};

/// The shard's manifest must be there (storage::make_manifest()).
/// Errors  for people, one line: what is missing or damaged and where, or what could not be read.
[[nodiscard]] std::expected<Recovered, std::string> recover(io::Io& io,
                                                            const std::string& directory,
                                                            const segments::Options& options,
                                                            const GroupLimits& limits);

}  // namespace sluice::group
