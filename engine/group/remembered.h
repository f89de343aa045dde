// What a log's start remembers of the entries that are gone: who takes part, in group 0 the
// catalogue, its GroupConfig, whether it was deleted, the producers, where data ends, and
// how much of it there was. It stands beside each trim on disk, and goes to followers whose next
// entries are gone (wire::LogStart).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/data_end.h"
#include "engine/group/producer_table.h"
#include "engine/group/retention.h"
#include "engine/raft/configuration.h"
#include "wire/config_record.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::group {

/// A configuration as the entry of a kConfiguration batch, in numbers of 32 bits: the revision
/// (two, the lower half first), how many voters, outgoing voters and learners there are, and their
/// ids. A demand (feature settings) follows as one number: 2 if it is the operator's, plus 4 if it
/// is the cluster's. A wish (feature placement) follows as: 1 if it is pinned, else 0; a count; its
/// voters.
[[nodiscard]] std::vector<std::byte> encode(const raft::Configuration& configuration);
/// Errors  kBadContent.
[[nodiscard]] Result<raft::Configuration> decode_configuration(std::span<const std::byte> entry);

struct Membership {
  std::optional<raft::Configuration> configuration{};       // nothing: the founders'
  std::shared_ptr<const catalogue::Catalogue> catalogue{};  // nullptr: not in this log
  StoredConfig config{};
  bool deleted = false;    // for good: the group takes no entries any more
  bool has_state = false;  // snapshots limit its trims (state_rules.h)
  /// The active one at the start of the log. Unlike the other fields, it is never a newer one.
  std::uint32_t machine_version = 0;
  /// Of a counted log, and also for its start: see DataCounts::without_data_below().
  std::optional<std::uint64_t> without_data{};
  /// As in CompactionMark, at the start of the log. Such a log is counted.
  Index compacted_from{};
  /// True if a snapshot or a base has to stand for the entries before the start.
  [[nodiscard]] bool needs_snapshot() const { return has_state || compacted_from != Index{}; }
  [[nodiscard]] bool empty() const {
    return !configuration && catalogue == nullptr && config == StoredConfig{} && !deleted &&
           !has_state && machine_version == 0 && !without_data && compacted_from == Index{};
  }
};

/// Of members, beside the producers.
inline constexpr std::size_t kMembersBytesMax = 2816;

/// True if the snapshot of the producers has their times. Only idempotent producers need them, and
/// they come to counted logs.
[[nodiscard]] inline bool needs_times(const Membership& members, const ProducerTable& producers) {
  return producers.has_idempotent() || members.without_data.has_value();
}

/// Nothing is written for a log without producers whose data reaches to `first`.
[[nodiscard]] std::vector<std::byte> encode_remembered(const Membership& members,
                                                       const ProducerTable& producers, Index first,
                                                       const DataEnd& data_end,
                                                       std::size_t bytes_max);

struct Remembered {
  Membership members;
  std::optional<DataEnd> data_end;  // nothing: data reaches to the log's start
};
/// Fills `producers`, which must be empty. Reads what older versions wrote, too.
/// Errors  kBadContent, kBadSize, kBadVersion.
[[nodiscard]] Result<Remembered> decode_remembered(std::span<const std::byte> bytes,
                                                   ProducerTable& producers);

}  // namespace sluice::group
