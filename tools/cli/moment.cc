#include "tools/cli/moment.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <limits>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

constexpr std::int64_t kSecondNs = 1'000'000'000;
constexpr std::int64_t kSecondsMax = std::numeric_limits<std::int64_t>::max() / kSecondNs * 2;

/// Reads a text from the front. Once something does not fit, nothing fits any more.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : rest_(text) {}

  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool at_end() const { return rest_.empty(); }

  /// A number of exactly `digits` digits, from `min` to `max`.
  std::int64_t number(std::size_t digits, std::int64_t min, std::int64_t max) {
    const auto value = parse_number(rest_.substr(0, digits));
    if (rest_.size() < digits || !value) return refuse();
    const auto number = static_cast<std::int64_t>(*value);
    if (number < min || number > max) return refuse();
    rest_.remove_prefix(digits);
    return number;
  }
  /// A part of a date or a time, as strptime(3) takes it: spaces, then up to `digits` digits.
  std::int64_t part(std::size_t digits, std::int64_t min, std::int64_t max) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t"), rest_.size()));
    return number(std::min({digits, rest_.find_first_not_of("0123456789"), rest_.size()}), min,
                  max);
  }
  bool take_one_of(std::string_view characters) {
    if (!ok_ || rest_.empty() || characters.find(rest_.front()) == std::string_view::npos)
      return false;
    rest_.remove_prefix(1);
    return true;
  }
  void expect(char character) {
    if (!take_one_of({&character, 1})) refuse();
  }
  /// The digits behind the point, in ns. What is smaller is left out.
  std::int64_t fraction_ns() {
    if (rest_.empty() || rest_.front() < '0' || rest_.front() > '9') return refuse();
    std::int64_t ns = 0;
    for (std::int64_t unit = kSecondNs / 10; !rest_.empty(); unit /= 10) {
      if (rest_.front() < '0' || rest_.front() > '9') break;
      ns += (rest_.front() - '0') * unit;
      rest_.remove_prefix(1);
    }
    return ns;
  }

 private:
  std::int64_t refuse() {
    ok_ = false;
    rest_ = {};
    return 0;
  }

  std::string_view rest_;
  bool ok_ = true;
};

/// Days since 1970.
std::int64_t days_of(Scanner& scan) {
  using std::chrono::year_month_day;
  const auto year = static_cast<int>(scan.part(4, 1970, 9999));
  scan.expect('-');
  const auto month = static_cast<unsigned>(scan.part(2, 1, 12));
  scan.expect('-');
  const auto day = static_cast<unsigned>(scan.part(2, 1, 31));
  const year_month_day date{std::chrono::year(year), std::chrono::month(month),
                            std::chrono::day(day)};
  if (!scan.ok() || !date.ok()) return -1;  // there is no 31 February
  return std::chrono::sys_days(date).time_since_epoch().count();
}

/// The time of the day in ns.
std::int64_t time_of_day_ns(Scanner& scan) {
  std::int64_t seconds = scan.part(2, 0, 23) * 3600;
  scan.expect(':');
  seconds += scan.part(2, 0, 59) * 60;
  if (!scan.take_one_of(":")) return seconds * kSecondNs;
  seconds += scan.part(2, 0, 59);
  return seconds * kSecondNs + (scan.take_one_of(".,") ? scan.fraction_ns() : 0);
}

/// Seconds that the zone is ahead of UTC. Empty: there is no zone.
std::optional<std::int64_t> offset_of(Scanner& scan) {
  if (scan.take_one_of("Zz")) return 0;
  const bool is_ahead = scan.take_one_of("+");
  if (!is_ahead && !scan.take_one_of("-")) return {};
  std::int64_t seconds = scan.number(2, 0, 14) * 3600;
  if (scan.take_one_of(":") || !scan.at_end()) seconds += scan.number(2, 0, 59) * 60;
  return is_ahead ? seconds : -seconds;
}

}  // namespace

std::optional<Moment> parse_moment(std::string_view text, std::uint64_t now_ns) {
  if (const auto age = parse_age(text)) return Moment{now_ns - std::min(*age, now_ns), true};
  Scanner scan(text);
  const std::int64_t days = days_of(scan);
  if (days < 0) return {};
  std::int64_t day_ns = 0;
  std::optional<std::int64_t> offset;
  if (scan.take_one_of("Tt \t")) {
    day_ns = time_of_day_ns(scan);
    offset = offset_of(scan);
  }
  if (!scan.ok() || !scan.at_end()) return {};
  const std::int64_t seconds = days * 86'400 + day_ns / kSecondNs - offset.value_or(0);
  if (seconds < 0 || seconds >= kSecondsMax) return {};
  return Moment{static_cast<std::uint64_t>(seconds) * kSecondNs +
                    static_cast<std::uint64_t>(day_ns % kSecondNs),
                offset.has_value()};
}

std::string moment_text(std::uint64_t ns) {
  const std::chrono::sys_seconds time{std::chrono::seconds(ns / kSecondNs)};
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(time - day);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count());
}

std::uint64_t moment_of(std::string_view option, std::string_view text) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto now_ns = std::chrono::duration_cast<std::chrono::nanoseconds>(now).count();
  const auto moment = parse_moment(text, static_cast<std::uint64_t>(now_ns));
  if (!moment)
    throw UsageError(
        fmt::format("{}: \"{}\" is no time that exists: give an age (90s, 30m, 12h, 7d) or a time "
                    "such as 2026-12-19T08:30:00+01:00 (without an offset it is in UTC)",
                    option, text));
  if (!moment->zone_is_given)
    fmt::print(stderr, "{} {}: read as {}; for another zone give an offset, such as +01:00\n",
               option, text, moment_text(moment->ns));
  return moment->ns;
}

}  // namespace sluice::tools
