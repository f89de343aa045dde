// Where a recovery stops before the end of the log (PostgreSQL's manual, "Recovery Target").
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/postgres/wal_reader.h"

namespace sluice::postgres {

/// Microseconds since 1970.
using TimeUs = std::int64_t;

/// "2026-12-18 16:00:00.5+01", or without an offset in the time zone of this machine. Throws
/// UsageError, also for a time that a change of the clocks made ambiguous.
[[nodiscard]] TimeUs parse_target_time(const std::string& text);
/// With the offset +00: a server reads a time without an offset in a zone of its own.
[[nodiscard]] std::string to_string_utc(TimeUs time_us);

struct RecoveryTarget {
  std::optional<TimeUs> time_us;
  std::optional<Lsn> lsn;
};

/// A recovery that begins at `from` meets a record at which it stops. Otherwise it comes to the end
/// of the log, and the server does not start. `last_us` gets the time of the last commit or
/// rollback that was looked at.
[[nodiscard]] bool is_reached(WalReader& log, const RecoveryTarget& target, Lsn from,
                              std::optional<TimeUs>& last_us);

/// True if a recovery from this backup can stop at the target: the backup has nothing from behind
/// it. Precondition: it is one of usable_backups().
[[nodiscard]] bool ends_before(WalReader& log, const LogRecord& backup,
                               const RecoveryTarget& target);

}  // namespace sluice::postgres
