// The frames of a subscription (follow.fbs).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/follow_generated.h"
#include "wire/frame.h"
#include "wire/ids.h"
#include "wire/standby.h"

namespace sluice {

inline constexpr FrameKind kClientFollow{50}, kClientFollowReply{51};
/// In each list of one request.
inline constexpr std::size_t kFollowPositionsMax = 8192;

[[nodiscard]] constexpr bool is_of_follow(FrameKind kind) {
  return kind == kClientFollow || kind == kClientFollowReply;
}

/// Names an entry. A later entry of a log is greater, also if the log has lost its end meanwhile.
struct LogPoint {
  Term term{};
  Index index{};
  auto operator<=>(const LogPoint&) const = default;
};

/// A log as one of its replicas has it. See wire::FollowRow.
struct LogRow {
  enum Flag : std::uint8_t {
    kGone = 1,     // this replica no longer shows the log; the row has only `group`
    kDeleted = 2,  // with kGone: for good
    kLapsed = 4,   // this node has not heard its owner for the lease
    kLeads = 8,    // this replica does
    kCopy = 16,    // `sluice copy` has made the log
    kOwned = 32,   // the tenure with `token` lasts
  };

  GroupId group{};
  std::uint8_t flags = 0;
  std::uint8_t voters = 0;
  LogPoint commit{}, data{};
  Sequence data_sequence{};
  std::uint64_t token = 0;
  Index wanted{};
  std::string name{}, owner{};

  [[nodiscard]] bool is(Flag flag) const { return (flags & flag) != 0; }
  bool operator==(const LogRow&) const = default;
};

/// Appends the row's name and owner to `texts`. Precondition: each has at most 255 bytes.
[[nodiscard]] wire::FollowRow encode_row(const LogRow& row, std::string& texts);
/// Returns nothing if the rows and their texts do not fit together.
[[nodiscard]] std::optional<std::vector<LogRow>> decode_rows(const wire::ClientFollowReply& reply);

/// Reads ClientMembers.standby. Returns nothing unless it has exactly one.
[[nodiscard]] std::optional<Standby> decode_standby(const flatbuffers::Vector<std::uint8_t>* bytes);

}  // namespace sluice
