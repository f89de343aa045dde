#include "tools/postgres/lineage.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>

#include "tools/cli/errors.h"
#include "tools/postgres/wal_record.h"

namespace sluice::postgres {
namespace {

std::uint32_t segment_bytes_in(WalReader& log) {
  const std::optional<LogRecord> mark = log.any_mark();
  if (!mark) throw tools::Failure("the log has no mark: it is damaged");
  return mark->mark()->segment_bytes();
}

/// Two promotions at the same position have equal history files. But the first record of a timeline
/// has the time of its promotion. False if either side lacks that record.
bool first_records_differ(WalReader& log, const LocalWal& server, const WalPosition& begin) {
  const std::uint32_t segment_bytes = segment_bytes_in(log);
  std::array<std::byte, kRecordPeekBytes> bytes{};
  const std::optional<RecordIdentity> remembered = server.remembered(begin);
  const std::optional<RecordIdentity> own =
      remembered ? remembered
                 : record_identity(begin.lsn,
                                   std::span(bytes).first(server.read(begin, segment_bytes, bytes)),
                                   segment_bytes);
  if (!own) return false;
  const std::optional<RecordIdentity> logged =
      record_identity(begin.lsn, std::span(bytes).first(log.read(begin, bytes)), segment_bytes);
  // With another predecessor it is no record, but the old content of a recycled file.
  const bool differ =
      logged && own->previous == logged->previous && own->checksum != logged->checksum;
  if (differ && !remembered) server.remember(begin, *own);
  return differ;
}

}  // namespace

/// A new timeline begins where the last whole record ends. The log may have a part of the next one.
bool lacks_record(WalReader& log, const WalPosition& branch, const WalPosition& end,
                  std::uint32_t segment_bytes) {
  std::array<std::byte, kRecordPeekBytes> bytes{};
  const std::size_t size = log.read(branch, bytes);
  // The log begins later: this server is older than all that is known.
  if (size < std::min<std::uint64_t>(bytes.size(), end.lsn - branch.lsn)) return true;
  const std::optional<Lsn> record =
      record_end(branch.lsn, std::span(bytes).first(size), segment_bytes);
  return record && *record <= end.lsn;
}

void refuse_other_promotion(WalReader& log, const LocalWal& server, Timeline timeline) {
  if (timeline == Timeline(1)) return;
  const std::optional<History> own = server.history_of(timeline);
  const std::optional<History> logged = own ? log.history_of(timeline) : std::nullopt;
  if (!logged) return;
  if (*own == *logged && !first_records_differ(log, server, own->begin())) return;
  throw OtherPromotion(fmt::format(
      "two servers were promoted to timeline {}, and the log has the other one's commits. This "
      "server cannot get them, not even by pg_rewind: make it again from a new base backup "
      "(Patroni: patronictl reinit)",
      timeline.value()));
}

Standing standing_of(WalReader& log, const LocalWal& standby) {
  if (!log.last()) throw tools::Failure("the log is empty: there is nothing to take over");
  const WalPosition end = log.last()->end();
  refuse_other_promotion(log, standby, std::min(standby.timeline(), end.timeline));
  if (standby.timeline() <= end.timeline) return Standing::kNeedsLog;

  const std::optional<History> history = standby.history_of(standby.timeline());
  const std::optional<WalPosition> branch =
      history ? history->next_after(end.timeline) : std::nullopt;
  if (!branch)
    throw tools::Failure(fmt::format(
        "the standby is on timeline {}, which does not come from timeline {} that the log is on. "
        "Promote another standby, or restore from the log",
        standby.timeline().value(), end.timeline.value()));
  if (branch->lsn >= end.lsn ||
      !lacks_record(log, {end.timeline, branch->lsn}, end, segment_bytes_in(log)))
    return Standing::kHasLog;
  const stored::Claim* const claim = log.last()->claim();
  if (claim != nullptr && claim->may_lose()) return Standing::kGaveUp;
  throw tools::Failure(fmt::format(
      "the standby left timeline {} at {}, and commits up to {} were acknowledged: it lacks them. "
      "Promote another standby, or restore from the log",
      end.timeline.value(), to_string(branch->lsn), to_string(end.lsn)));
}

}  // namespace sluice::postgres
