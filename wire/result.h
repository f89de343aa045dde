// Operating errors as values: an enum, never a text to match. Nothing throws across wire, segments
// or engine.
#pragma once

#include <cstdint>
#include <expected>
#include <string_view>

#pragma GCC visibility push(default)
namespace sluice {

/// The reason why a request failed. Frames contain the numbers, so never change them.
enum class Errc : std::uint16_t {
  kOk = 0,

  // An append certainly did not enter the log ("refused").
  kTooLarge = 1,          // entry or batch above the configured limit
  kUnknownGroup = 2,      // no such group on this cluster
  kNoSpace = 3,           // the leader or a majority has no room on its disk; retry later
  kOverloaded = 4,        // bounds on memory or on uncommitted entries reached; retry later
  kUnreachable = 5,       // no connection to the node could be made
  kSequenceGap = 6,       // not the producer's next sequence; the answer names the expected one
  kWrongCluster = 8,      // the node belongs to another cluster
  kInvalidRequest = 9,    // malformed, empty or contradictory request
  kShuttingDown = 10,     // the node is stopping
  kFenced = 11,           // a newer epoch of this producer began
  kUnknownProducer = 12,  // this epoch did not begin, or the producer was forgotten
  kPartlyKnown = 13,      // an atomic batch of which a part is in the log
  kConflict = 14,         // the log does not end as the append's condition says
  kTooManyFences = 15,    // too many producers with a fence: begin an epoch without it for some
  kVersionInactive = 16,  // it needs `sluice upgrade` first, or a codec that the node lacks
  kForbidden = 17,        // the login failed, or the user does not have the right

  // Not the leader: the append certainly did not enter this node's log. The answer can name the
  // leader.
  kNotLeader = 20,

  // May or may not take effect ("unknown").
  kTimeout = 30,         // no answer within the caller's time-out
  kConnectionLost = 31,  // the connection broke after the request was sent
  kLeadershipLost = 32,  // the node lost its leadership before the entry committed
  kSequenceTooOld = 7,   // the group has forgotten this sequence: the entry may be in the log

  // Reads.
  kTrimmed = 40,    // below the first index that is kept
  kElsewhere = 42,  // the group is placed, and this node has no copy or need not keep it

  // Decoding: malformed bytes from a socket or a disk.
  kBadMagic = 60,
  kBadVersion = 61,
  kBadChecksum = 62,
  kBadSize = 63,
  kBadContent = 64,
  kTruncated = 65,  // more bytes are needed

  // The node's own storage.
  kChunkFull = 80,      // seal the chunk and retry
  kNoSegment = 81,      // no prepared segment yet; retry when one is ready
  kDamaged = 82,        // the bytes on disk are not those that were written
  kIo = 83,             // a system call failed
  kInUse = 84,          // another process uses the data directory
  kWrongIdentity = 85,  // the data directory is not the one that belongs there
};

template <class T>
using Result = std::expected<T, Errc>;

/// Returns the lower-case name that users and scripts see ("too_large", ...). It never changes.
[[nodiscard]] std::string_view code_name(Errc code);

[[nodiscard]] inline std::unexpected<Errc> fail(Errc code) { return std::unexpected(code); }

/// The append certainly did not enter any log.
[[nodiscard]] constexpr bool is_refused(Errc code) {
  return code >= Errc::kTooLarge && code <= Errc::kForbidden && code != Errc::kSequenceTooOld;
}
/// The append may or may not have entered the log.
[[nodiscard]] constexpr bool is_unknown(Errc code) {
  return (code >= Errc::kTimeout && code <= Errc::kLeadershipLost) || code == Errc::kSequenceTooOld;
}

}  // namespace sluice
#pragma GCC visibility pop
