// As much of PostgreSQL's WAL format as it takes to find whole records, and the times of commits
// (src/include/access/xlogrecord.h, xlog_internal.h: pages of 8 KiB, the same since version 9.5).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "tools/postgres/wal_position.h"

namespace sluice::postgres {

/// Bytes that record_end() and record_identity() look at.
inline constexpr std::size_t kRecordPeekBytes = 64;

/// Where the record ends that begins at `begin`, or that goes on there if a page begins there.
/// `bytes` are those from `begin` on. nullopt: there are too few of them to tell, or no record.
[[nodiscard]] std::optional<Lsn> record_end(Lsn begin, std::span<const std::byte> bytes,
                                            std::uint32_t segment_bytes);

/// The fields of a record's header that tell it from another record at the same position.
struct RecordIdentity {
  Lsn previous;  // where the record before it begins
  std::uint32_t checksum = 0;
};
/// Reads the header of the record at `begin`. `bytes` are those from `begin` on. nullopt: there are
/// too few of them.
[[nodiscard]] std::optional<RecordIdentity> record_identity(Lsn begin,
                                                            std::span<const std::byte> bytes,
                                                            std::uint32_t segment_bytes);

/// Takes the place of a record, and its first bytes without the headers of pages.
using TakeRecord = std::function<void(Lsn begin, std::span<const std::byte> head)>;
/// Calls `take` for each whole record that begins in `wal`, which itself begins with a page at
/// `begin`.
void for_each_record(Lsn begin, std::span<const std::byte> wal, std::uint32_t segment_bytes,
                     const TakeRecord& take);
/// When a transaction was committed or rolled back, in microseconds since 1970. nullopt: the record
/// tells of something else.
[[nodiscard]] std::optional<std::int64_t> transaction_end_us(std::span<const std::byte> head);

}  // namespace sluice::postgres
