#include "tools/cli/moment.h"

#include <gtest/gtest.h>

#include <string>

#include "tools/cli/errors.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kNow = 1'800'000'000 * kSecondNs;  // 2027-01-15 08:00:00 in UTC

/// 0: it is no time.
std::uint64_t ns_of(std::string_view text) {
  return parse_moment(text, kNow).value_or(Moment{}).ns;
}

TEST(ParseMoment, TakesAges) {
  EXPECT_EQ(ns_of("90s"), kNow - 90 * kSecondNs);
  EXPECT_EQ(ns_of("2h"), kNow - 7200 * kSecondNs);
  EXPECT_EQ(ns_of("7d"), kNow - 7 * 86'400 * kSecondNs);
  EXPECT_EQ(parse_moment("99999d", kNow)->ns, 0u) << "older than 1970: everything";
}

TEST(ParseMoment, TakesIso8601WithFractionsAndOffsets) {
  EXPECT_EQ(ns_of("2027-01-15"), kNow - 8 * 3600 * kSecondNs);
  EXPECT_EQ(ns_of("2027-01-15 07:59"), kNow - 60 * kSecondNs);
  EXPECT_EQ(ns_of("2027-01-15T08:00:00Z"), kNow);
  EXPECT_EQ(ns_of("2027-01-15T09:00:00+01:00"), kNow) << "date --iso-8601=seconds";
  EXPECT_EQ(ns_of("2027-01-15T09:00+01:00"), kNow) << "date --iso-8601=minutes";
  EXPECT_EQ(ns_of("2027-01-15T02:30:00-0530"), kNow);
  EXPECT_EQ(ns_of("2027-01-15 09:00:00+01"), kNow);
  EXPECT_EQ(ns_of("2027-01-15T09:00:00.123+01:00"), kNow + 123'000'000) << "the log of a node";
  EXPECT_EQ(ns_of("2027-01-15T08:00:00,000000001+00:00"), kNow + 1) << "date --iso-8601=ns";
  EXPECT_EQ(ns_of("2027-01-15T08:00:00.0000000019Z"), kNow + 1);
  EXPECT_EQ(ns_of("2028-02-29"), 1'835'395'200 * kSecondNs);
}

TEST(ParseMoment, NeedsNoLeadingZeros) {
  EXPECT_EQ(ns_of("2027-1-15 8:0:0"), kNow);
  EXPECT_EQ(ns_of("2027-01-15  8:00"), kNow) << "date '+%F %k:%M'";
  EXPECT_EQ(ns_of("2027-1-5"), kNow - (10 * 24 + 8) * 3600 * kSecondNs);
}

TEST(ParseMoment, RefusesWhatIsNoTimeAndDatesThatDoNotExist) {
  for (const char* wrong : {"",
                            " ",
                            "7",
                            "d",
                            "7 x",
                            "-1d",
                            "1,5d",
                            "2026-02-31",
                            "2026-02-29",
                            "2026-04-31 08:00",
                            "2027-13-01",
                            "2027-00-01",
                            "2027-01-00",
                            "27-01-15",
                            "2027--15",
                            "2027-01-15T",
                            "2027-01-15 24:00",
                            "2027-01-15 08:60",
                            "2027-01-15 08:00:60",
                            "2027-01-15 08:00x",
                            "2027-01-15 08:00:00.",
                            "2027-01-15 08:00+",
                            "2027-01-15 08:00+15:00",
                            "2027-01-15 08:00+01:60",
                            "2027-01-15 08:00 CET",
                            "2027-01-15Z",
                            "1969-12-31",
                            "2600-01-01",
                            "1970-01-01T00:00:00+01:00",
                            "99999999999999999999d",
                            "18446744073709551615d"}) {
    EXPECT_FALSE(parse_moment(wrong, kNow).has_value()) << wrong;
  }
}

TEST(ParseMoment, KnowsIfTheTextNamesAZone) {
  EXPECT_FALSE(parse_moment("2027-01-15", kNow)->zone_is_given);
  EXPECT_FALSE(parse_moment("2027-01-15 08:00", kNow)->zone_is_given);
  EXPECT_TRUE(parse_moment("2027-01-15 08:00Z", kNow)->zone_is_given);
  EXPECT_TRUE(parse_moment("7d", kNow)->zone_is_given);
}

TEST(MomentOf, SaysInWhichZoneItReadATime) {
  testing::internal::CaptureStderr();
  EXPECT_EQ(moment_of("--before", "2027-01-15 08:00"), kNow);
  const std::string said = testing::internal::GetCapturedStderr();
  EXPECT_NE(said.find("--before 2027-01-15 08:00: read as 2027-01-15T08:00:00Z"), std::string::npos)
      << said;
  testing::internal::CaptureStderr();
  EXPECT_EQ(moment_of("--before", "2027-01-15T09:00:00+01:00"), kNow);
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
  EXPECT_THROW((void)moment_of("--before", "2026-02-31"), UsageError);
}

}  // namespace
}  // namespace sluice::tools
