// What a start makes of the live records of one group.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "engine/group/group.h"
#include "engine/group/producer_checkpoint.h"
#include "engine/raft/raft.h"
#include "segments/replay.h"

namespace sluice::group {

struct RecoveredGroup {
  explicit RecoveredGroup(std::uint32_t producers_max) : producers(producers_max) {}

  raft::HardState hard_state;
  segments::GroupIndex index;
  ProducerTable producers;
  Index producers_settled;  // as Group has it
  /// Of the folded batches that were looked up for the table: a newer checkpoint spares that.
  std::uint64_t unfolded_bytes = 0;
  DataEnds data_ends;
  DataCounts counts;
  std::vector<PendingTrim> pending_trims;
  StoredConfig config;
  bool has_state = false;
  std::uint32_t machine_version = 0;  // as Membership has it
  Index compacted_from;               // likewise
  bool deleted = false;
  /// Segments with gaps whose producers the table lacks.
  std::vector<Epoch> unknown_producers;
  bool broken = false;  // as segments::GroupState has it; see Groups::void_log()
  std::vector<raft::ConfigurationAt> configurations;  // as raft::Options has them
  std::vector<CatalogueAt> catalogues;
  segments::Location hard_state_at, trim_at;
  Epoch oldest_cut;  // as segments::GroupState has it
  std::vector<segments::Location> producers_at;
  std::uint64_t producers_checksum = 0;  // of their bytes, one behind the other

  /// The log as Raft sees it.
  [[nodiscard]] raft::LogView log_view() const;
};

struct GroupSources {
  std::uint32_t producers_max = 0;
  std::uint64_t uncommitted_bytes_max = 0;  // as RecoverOptions has it
  const ProducersAt* checkpoint = nullptr;
  const segments::Replay::Unfold& unfold;
  GroupId id = {};
  segments::Replay::UnfoldSpan unfold_span = {};
};

/// Nothing: what the records say of producers or members makes no sense.
[[nodiscard]] std::optional<RecoveredGroup> recover_group(segments::GroupState state,
                                                          const GroupSources& sources);

}  // namespace sluice::group
