#include "tools/system/calendar.h"

#include <cctype>
#include <cstdlib>
#include <string_view>
#include <tuple>

namespace sluice::tools {

bool is_same_time(const std::tm& a, const std::tm& b) {
  return std::tie(a.tm_year, a.tm_mon, a.tm_mday, a.tm_hour, a.tm_min, a.tm_sec) ==
         std::tie(b.tm_year, b.tm_mon, b.tm_mday, b.tm_hour, b.tm_min, b.tm_sec);
}

std::optional<WrittenTime> parse_written_time(const std::string& text) {
  constexpr long kOffsetSecondsMax = 15L * 3600 - 60;
  WrittenTime time;
  std::tm zone{};
  const char* rest = text.c_str();
  const auto take = [&rest](const char* format, std::tm& into) {
    const char* const end = ::strptime(rest, format, &into);
    if (end != nullptr) rest = end;
    return end != nullptr;
  };
  if (!take("%F", time.parts)) return {};
  if (std::string_view("Tt \t").contains(*rest)) {
    ++rest;
    if (!take("%R", time.parts)) return {};
    time.has_seconds = take(":%S", time.parts);
    if (time.has_seconds && (*rest == '.' || *rest == ',') && std::isdigit(rest[1]) != 0) {
      for (std::int64_t unit_ns = 100'000'000; std::isdigit(*++rest) != 0; unit_ns /= 10)
        time.fraction_ns += (*rest - '0') * unit_ns;
    }
    time.has_zone = take("%z", zone) || take("z", zone) || take(" UTC", zone) || take(" GMT", zone);
    take(" ", zone);
  }
  std::tm normal = time.parts;
  time.seconds = ::timegm(&normal) - zone.tm_gmtoff;
  const bool exists =
      is_same_time(normal, time.parts) && std::abs(zone.tm_gmtoff) <= kOffsetSecondsMax;
  return exists && rest == text.c_str() + text.size() ? std::optional(time) : std::nullopt;
}

}  // namespace sluice::tools
