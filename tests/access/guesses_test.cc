// The limit on wrong passwords.
#include "engine/access/guesses.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace sluice::access::guesses_test {
namespace {

constexpr std::uint64_t kStartNs = 1'000 * Guesses::kPauseNs;

/// Returns the number of guesses that pass at one moment, each from another port.
std::uint64_t guess(Guesses& guesses, std::uint64_t now_ns) {
  for (std::uint64_t count = 0;; ++count) {
    const std::string address = "[fd00::1]:" + std::to_string(count);
    if (count == 1'000 || !guesses.admits(address, "anna", now_ns)) return count;
    guesses.note_wrong(address, "anna", now_ns);
  }
}

TEST(Guesses, ABurstAndThenOneForEachPause) {
  Guesses guesses;
  EXPECT_EQ(guess(guesses, kStartNs), Guesses::kBurst);
  EXPECT_EQ(guess(guesses, kStartNs + Guesses::kPauseNs - 1), 0u);
  EXPECT_EQ(guess(guesses, kStartNs + Guesses::kPauseNs), 1u);
  EXPECT_EQ(guess(guesses, 2 * kStartNs), Guesses::kBurst);
}

TEST(Guesses, ARepeatedPasswordCountsOnce) {
  Guesses guesses;
  for (int client = 0; client < 100; ++client)
    guesses.note_wrong("[fd00::1]:1", "anna", kStartNs, client % 2 == 0 ? "old" : "older");
  EXPECT_EQ(guess(guesses, kStartNs), Guesses::kBurst - 2);
  for (std::uint64_t number = 0; number < Guesses::kBurst; ++number) {
    EXPECT_TRUE(guesses.admits("[fd00::1]:1", "ben", kStartNs));
    guesses.note_wrong("[fd00::1]:1", "ben", kStartNs, std::to_string(number));
  }
  EXPECT_FALSE(guesses.admits("[fd00::1]:1", "ben", kStartNs));
}

TEST(Guesses, AFloodOfNamesNeitherFreesTheGuesserNorStopsAnother) {
  Guesses guesses;
  EXPECT_EQ(guess(guesses, kStartNs), Guesses::kBurst);
  for (int name = 0; name < 200'000; ++name)
    guesses.note_wrong("[fd00::1]:1", std::to_string(name), kStartNs);
  EXPECT_EQ(guess(guesses, kStartNs), 0u);
  EXPECT_TRUE(guesses.admits("[fd00::1]:1", "ben", kStartNs));
  EXPECT_TRUE(guesses.admits("[fd00::2]:1", "anna", kStartNs));
}

}  // namespace
}  // namespace sluice::access::guesses_test
