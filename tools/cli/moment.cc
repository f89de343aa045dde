#include "tools/cli/moment.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <limits>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/system/calendar.h"

namespace sluice::tools {
namespace {

constexpr std::int64_t kSecondNs = 1'000'000'000;
constexpr std::int64_t kSecondsMax = std::numeric_limits<std::int64_t>::max() / kSecondNs * 2;

}  // namespace

std::optional<Moment> parse_moment(std::string_view text, std::uint64_t now_ns) {
  if (const auto age = parse_age(text)) return Moment{now_ns - std::min(*age, now_ns), true};
  const std::optional<WrittenTime> time = parse_written_time(std::string(text));
  if (!time || time->seconds < 0 || time->seconds >= kSecondsMax) return {};
  return Moment{static_cast<std::uint64_t>(time->seconds) * kSecondNs +
                    static_cast<std::uint64_t>(time->fraction_ns),
                time->has_zone};
}

std::string moment_text(std::uint64_t ns) {
  return fmt::format("{:%FT%TZ}", fmt::gmtime(static_cast<std::time_t>(ns / kSecondNs)));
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
