#include "engine/storage/unlink_pace.h"

#include <gtest/gtest.h>

namespace sluice::storage {
namespace {

/// Asks every 10 ms. Returns the seconds until no file is left.
double seconds_to_unlink(std::size_t files, std::uint64_t file_bytes) {
  constexpr std::uint64_t kBeginNs = 3'600'000'000'000;
  UnlinkPace pace(file_bytes);
  std::uint64_t now_ns = kBeginNs;
  for (; files > 0; now_ns += 10'000'000) {
    const std::size_t count = pace.allowed(files, now_ns);
    if (count > 0) pace.on_unlinked(now_ns);
    files -= count;
  }
  return static_cast<double>(now_ns - kBeginNs) / 1e9;
}

TEST(UnlinkPace, AGigabyteTakesAboutHalfAMinuteInFilesOfAnySize) {
  for (const std::uint64_t file_bytes : {64u << 20, 2u << 20, 64u << 10}) {
    EXPECT_NEAR(seconds_to_unlink((1u << 30) / file_bytes, file_bytes), 31, 5) << file_bytes;
  }
}

TEST(UnlinkPace, ATerabyteIsGoneWithinHalfAnHour) {
  EXPECT_LT(seconds_to_unlink(16'384, 64u << 20), 1800);
}

}  // namespace
}  // namespace sluice::storage
