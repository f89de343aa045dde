#include "tools/postgres/recovery_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <string_view>

#include "tools/cli/errors.h"
#include "tools/postgres/wal_record.h"

namespace sluice::postgres {
namespace {

constexpr TimeUs kSecondUs = 1'000'000;
/// A record that begins in one part of the WAL may end in the next.
constexpr std::uint64_t kOverlapBytes = 1u << 20;

[[noreturn]] void refuse(const std::string& text, const char* why) {
  throw tools::UsageError(
      fmt::format("--target-time '{}': {}. 'YYYY-MM-DD HH:MM:SS+00' is wanted", text, why));
}

bool is_same(const std::tm& a, const std::tm& b) {
  return a.tm_year == b.tm_year && a.tm_mon == b.tm_mon && a.tm_mday == b.tm_mday &&
         a.tm_hour == b.tm_hour && a.tm_min == b.tm_min && a.tm_sec == b.tm_sec;
}

/// In the time zone of this machine. Twice a year an hour is missing there, or comes twice.
std::time_t local_time(const std::tm& parts, const std::string& text) {
  std::optional<std::time_t> found;
  for (const int summer_time : {0, 1}) {
    std::tm tried = parts;
    tried.tm_isdst = summer_time;
    const std::time_t time = ::mktime(&tried);
    if (!is_same(tried, parts) || tried.tm_isdst != summer_time) continue;
    if (found) refuse(text, "the clocks showed it twice, so it needs an offset");
    found = time;
  }
  if (!found) refuse(text, "there was no such time");
  return *found;
}

/// Takes ".123456".
TimeUs take_fraction(std::string_view& rest) {
  if (!rest.starts_with('.')) return 0;
  rest.remove_prefix(1);
  TimeUs fraction = 0;
  for (TimeUs unit = kSecondUs / 10; !rest.empty() && rest[0] >= '0' && rest[0] <= '9';
       unit /= 10) {
    fraction += unit * (rest[0] - '0');
    rest.remove_prefix(1);
  }
  return fraction;
}

}  // namespace

TimeUs parse_target_time(const std::string& text) {
  std::string read = text;
  if (read.size() > 10 && read[10] == 'T') read[10] = ' ';
  std::tm parts{};
  const char* const end = ::strptime(read.c_str(), "%Y-%m-%d %H:%M:%S", &parts);
  if (end == nullptr) refuse(text, "it is no time");
  std::string_view rest = end;
  const TimeUs fraction = take_fraction(rest);
  rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
  if (rest.empty()) return local_time(parts, text) * kSecondUs + fraction;

  std::tm zone{};
  if (rest != "UTC" && rest != "GMT") {
    const char* const zone_end = ::strptime(rest.data(), "%z", &zone);
    if (zone_end == nullptr || *zone_end != '\0') refuse(text, "its offset cannot be read");
  }
  std::tm checked = parts;
  const std::time_t time = ::timegm(&checked);
  if (!is_same(checked, parts)) refuse(text, "there was no such time");
  return (time - zone.tm_gmtoff) * kSecondUs + fraction;
}

std::string to_string_utc(TimeUs time_us) {
  const std::time_t seconds = time_us / kSecondUs;
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  return fmt::format("{:04}-{:02}-{:02} {:02}:{:02}:{:02}.{:06}+00", parts.tm_year + 1900,
                     parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec,
                     time_us % kSecondUs);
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
