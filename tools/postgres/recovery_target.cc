#include "tools/postgres/recovery_target.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>

#include "tools/cli/errors.h"
#include "tools/postgres/wal_record.h"
#include "tools/system/calendar.h"

namespace sluice::postgres {
namespace {

constexpr TimeUs kSecondUs = 1'000'000;
/// A record that begins in one part of the WAL may end in the next.
constexpr std::uint64_t kOverlapBytes = 1u << 20;

[[noreturn]] void refuse(const std::string& text, const char* why) {
  throw tools::UsageError(
      fmt::format("--target-time '{}': {}. 'YYYY-MM-DD HH:MM:SS+00' is wanted", text, why));
}

/// In the time zone of this machine. Twice a year an hour is missing there, or comes twice.
std::time_t local_time(const std::tm& parts, const std::string& text) {
  std::optional<std::time_t> found;
  for (const int summer_time : {0, 1}) {
    std::tm tried = parts;
    tried.tm_isdst = summer_time;
    const std::time_t time = ::mktime(&tried);
    if (!tools::is_same_time(tried, parts) || tried.tm_isdst != summer_time) continue;
    if (found) refuse(text, "the clocks showed it twice, so it needs an offset");
    found = time;
  }
  if (!found) refuse(text, "there was no such time");
  return *found;
}

}  // namespace

TimeUs parse_target_time(const std::string& text) {
  const std::optional<tools::WrittenTime> time = tools::parse_written_time(text);
  if (!time || !time->has_seconds) refuse(text, "there is no such time");
  const TimeUs seconds = time->has_zone ? time->seconds : local_time(time->parts, text);
  return seconds * kSecondUs + time->fraction_ns / 1000;
}

std::string to_string_utc(TimeUs time_us) {
  return fmt::format("{:%F %T}.{:06}+00", fmt::gmtime(time_us / kSecondUs), time_us % kSecondUs);
}

namespace {

/// As is_reached(), for the WAL before `end`.
bool is_reached_before(WalReader& log, const RecoveryTarget& target, Lsn from, Lsn end,
                       std::optional<TimeUs>& last_us) {
  const std::optional<LogRecord> mark = log.any_mark();
  if (!mark) return false;
  const std::uint32_t segment_bytes = mark->mark()->segment_bytes();
  const std::uint32_t step = mark_interval(segment_bytes);
  // From the end on: most targets are before the last commits.
  for (Lsn part = segment_begin(end.prev(), step);; part = Lsn(part.value() - step)) {
    bool found = false;
    const std::vector<std::byte> bytes =
        log.read_newest(part, std::min(end, part + step + kOverlapBytes));
    for_each_record(part, bytes, segment_bytes, [&](Lsn begin, std::span<const std::byte> head) {
      const std::optional<TimeUs> time_us = transaction_end_us(head);
      if (time_us) last_us = std::max(last_us.value_or(*time_us), *time_us);
      found |= (target.lsn && begin >= *target.lsn) ||
               (target.time_us && time_us && *time_us > *target.time_us);
    });
    if (found) return true;
    // What was committed before that was committed earlier.
    if (target.time_us && last_us) return false;
    if (part <= from || (target.lsn && part <= *target.lsn)) return false;
  }
}

}  // namespace

bool is_reached(WalReader& log, const RecoveryTarget& target, Lsn from,
                std::optional<TimeUs>& last_us) {
  return log.last() && is_reached_before(log, target, from, log.last()->end().lsn, last_us);
}

bool ends_before(WalReader& log, const LogRecord& backup, const RecoveryTarget& target) {
  const stored::BackupEnd& end = *backup.record().body_as_BackupEnd();
  if (target.lsn) return Lsn(end.end_lsn()) <= *target.lsn;
  if (!target.time_us) return true;
  if (static_cast<TimeUs>(end.time_s()) * kSecondUs > *target.time_us) return false;
  // That time has whole seconds, and may be of another machine's clock. So the commits decide. A
  // backup begins a new segment: its last commit can be in the one before.
  const Lsn from = segment_begin(backup.begin().lsn, log.any_mark()->mark()->segment_bytes());
  std::optional<TimeUs> last_us;
  return !is_reached_before(log, target, from.prev(), Lsn(end.end_lsn()), last_us);
}

}  // namespace sluice::postgres
