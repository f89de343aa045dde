// The records about placed groups in frames (README.md, "Placement").
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "wire/group_report.h"
#include "wire/result.h"

namespace sluice {

/// Further bits of wire::GroupStatus::at_rest.
inline constexpr std::uint8_t kRowIsPlaced = 2, kRowIsElsewhere = 4;
inline constexpr std::uint8_t kRowDemandsAlways = 8, kRowAlwaysByCluster = 16;
inline constexpr std::uint8_t kRowWaitsForConsumer = 32, kRowIsTroubled = 64;
/// No log reaches this index. A row has it where the node does not know the true one.
inline constexpr std::uint64_t kRowEndUnknown = std::uint64_t{1} << 52;

/// The planner asks the leader of a group for other voters. The leader's next report is the answer.
struct MoveOrder {
  GroupId group{};
  LogStamp based_on{};  // the leader ignores the order if its report has another stamp by now
  std::vector<NodeId> voters{};
  bool pinned = false;
  bool operator==(const MoveOrder&) const = default;
};

/// Appends a GroupReport, a CopyState or a MoveOrder to a list of its kind.
template <class Record>
void append_record(std::vector<std::uint8_t>& list, const Record& record);

/// Errors  kBadContent.
template <class Record>
[[nodiscard]] Result<std::vector<Record>> decode_records(std::span<const std::uint8_t> list);

/// The same for a field of an envelope, which may be left out.
template <class Record, class Bytes>
[[nodiscard]] Result<std::vector<Record>> decode_records(const Bytes* field) {
  if (field == nullptr) return {};
  return decode_records<Record>(std::span(field->data(), field->size()));
}

}  // namespace sluice
