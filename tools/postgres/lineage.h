// Decides whether a server's timelines continue the log.
//
// The log learns of a timeline only when a receiver reaches the promoted server. Until then a
// server can be ahead of the log by whole timelines, and a second promotion can give another server
// the same timeline number.
#pragma once

#include <cstdint>

#include "tools/cli/errors.h"
#include "tools/postgres/local_wal.h"
#include "tools/postgres/wal_reader.h"

namespace sluice::postgres {

/// True if the log has a whole record between `branch`, where a server left the timeline, and
/// `end`.
[[nodiscard]] bool lacks_record(WalReader& log, const WalPosition& branch, const WalPosition& end,
                                std::uint32_t segment_bytes);

struct OtherPromotion : tools::Failure {
  using Failure::Failure;
};

/// Throws OtherPromotion if the server and the log have `timeline` from different promotions.
/// PostgreSQL and pg_rewind take the two for one timeline, and would mix their WAL.
void refuse_other_promotion(WalReader& log, const LocalWal& server, Timeline timeline);

enum class Standing : std::uint8_t {
  kNeedsLog,  // The standby has not left the log's timeline. It must fetch the end of the log.
  kHasLog,    // It is on a later timeline, which begins after the log's last record.
  kGaveUp,    // It is on a later timeline without some records, as the last claim allowed.
};

/// Throws Failure if a promotion of this standby would lose commits, or if the log is empty.
[[nodiscard]] Standing standing_of(WalReader& log, const LocalWal& standby);

}  // namespace sluice::postgres
