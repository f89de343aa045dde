// The simulator's machinery: fibers, random numbers, the queue of events, clocks.
#include "engine/simulator/world.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "engine/simulator/fiber.h"
#include "tests/sim/lab.h"

namespace sluice::sim::world_test {
namespace {

constexpr std::uint32_t kAlways = 1'000'000;

// --- Fiber -------------------------------------------------------------------------------------

TEST(SimFiber, RunsUntilItYieldsAndGoesOnWhereItWas) {
  std::string trace;
  Fiber* self = nullptr;
  Fiber fiber([&] {
    trace += "a";
    self->yield();
    trace += "b";
    self->yield();
    trace += "c";
  });
  self = &fiber;
  EXPECT_EQ(trace, "");
  fiber.resume();
  trace += "1";
  fiber.resume();
  trace += "2";
  EXPECT_FALSE(fiber.done());
  fiber.resume();
  EXPECT_TRUE(fiber.done());
  EXPECT_EQ(trace, "a1b2c");
}

TEST(SimFiber, ManyKeepTheirStacksApart) {
  constexpr std::size_t kFibers = 200;
  std::vector<std::unique_ptr<Fiber>> fibers(kFibers);
  std::vector<std::uint64_t> sums(kFibers);
  for (std::size_t i = 0; i < kFibers; ++i) {
    fibers[i] = std::make_unique<Fiber>([&, i] {
      volatile std::uint64_t local[500];  // some of its stack
      for (std::size_t k = 0; k < std::size(local); ++k) local[k] = i * k;
      for (int round = 0; round < 5; ++round) fibers[i]->yield();
      for (const std::uint64_t one : local) sums[i] += one;
    });
  }
  for (int round = 0; round <= 5; ++round) {
    for (const auto& fiber : fibers) fiber->resume();
  }
  for (std::size_t i = 0; i < kFibers; ++i) {
    EXPECT_TRUE(fibers[i]->done());
    EXPECT_EQ(sums[i], i * (500 * 499 / 2));
  }
}

/// Yields at the bottom of a few frames, then throws through all of them.
void throw_from_the_deep(Fiber& fiber, int depth, int& ends) {
  CountsItsEnd guard{ends};
  if (depth > 0) return throw_from_the_deep(fiber, depth - 1, ends);
  fiber.yield();
  throw std::runtime_error("from the deep");
}

TEST(SimFiber, ExceptionsUnwindTheirOwnStackWhileOthersRun) {
  std::vector<std::unique_ptr<Fiber>> fibers(20);
  int ends = 0, caught = 0;
  for (auto& fiber : fibers) {
    fiber = std::make_unique<Fiber>([&] {
      try {
        throw_from_the_deep(*fiber, 9, ends);
      } catch (const std::runtime_error& error) {
        caught += std::string(error.what()) == "from the deep";
      }
      fiber->yield();
      // Once more: nothing is left of the first.
      EXPECT_THROW(throw_from_the_deep(*fiber, 0, ends), std::runtime_error);
    });
  }
  for (int round = 0; round < 4; ++round) {
    for (const auto& fiber : fibers) fiber->resume();
  }
  EXPECT_EQ(caught, 20);
  EXPECT_EQ(ends, 20 * 11);
}

// --- Random and World --------------------------------------------------------------------------

TEST(SimRandom, IsItsSeedAndItsPart) {
  Random a(7, "disk", 1), b(7, "disk", 1), other_part(7, "network", 1), other_number(7, "disk", 2);
  const std::uint64_t first = a.next();
  EXPECT_EQ(first, b.next());
  EXPECT_NE(first, other_part.next());
  EXPECT_NE(first, other_number.next());
  for (int i = 0; i < 1000; ++i) {
    EXPECT_FALSE(a.chance(0));
    EXPECT_TRUE(a.chance(kAlways));
    EXPECT_LT(a.below(3), 3u);
    const std::uint64_t n = a.between(5, 6);
    EXPECT_TRUE(n == 5 || n == 6);
  }
}

TEST(SimWorld, EqualInstantsInOrderOfArrival) {
  World world(1);
  std::string trace;
  world.at(20, [&] { trace += "d"; });
  world.at(10, [&] {
    trace += "a";
    world.at(5, [&] {  // past: now, and behind what is already due
      trace += "c";
      EXPECT_EQ(world.now(), 10u);
    });
    world.at(20, [&] { trace += "g"; });
  });
  world.at(10, [&] { trace += "b"; });
  world.at(20, [&] { trace += "e"; });
  world.at(20, [&] { trace += "f"; });
  world.run();
  EXPECT_EQ(trace, "abcdefg");
  EXPECT_EQ(world.now(), 20u);
  EXPECT_EQ(world.events(), 7u);
  EXPECT_FALSE(world.step());
}

TEST(SimWorld, ManyEventsInOrderOfTime) {
  World world(1);
  Random random(3);
  std::vector<std::pair<Time, int>> expected, happened;
  for (int i = 0; i < 5000; ++i) {
    const Time when = random.below(500);
    expected.emplace_back(when, i);
    world.at(when, [&, when, i] { happened.emplace_back(when, i); });
  }
  std::ranges::stable_sort(expected, {}, &std::pair<Time, int>::first);
  world.run();
  EXPECT_EQ(happened, expected);
}

TEST(SimWorld, KeepsTheFirstViolation) {
  World world(1);
  EXPECT_EQ(world.violation(), "");
  world.report("first");
  world.report("second");
  EXPECT_EQ(world.violation(), "first");
}

TEST(SimClock, ShowsWhatIsAskedForWhenItSays) {
  Random random(5);
  for (int i = 0; i < 20'000; ++i) {
    Clock clock;
    clock.base = random.below(kSecond * 1000);
    clock.rate_ppm = static_cast<std::int64_t>(random.below(100'000)) - 50'000;
    const std::uint64_t shown = clock.base + random.below(kSecond * 1000);
    const Time when = clock.when(shown);
    ASSERT_GE(clock.at(when), shown) << "rate " << clock.rate_ppm;
    ASSERT_LE(clock.at(when), shown + 10 * kUs) << "rate " << clock.rate_ppm;
  }
}

}  // namespace
}  // namespace sluice::sim::world_test
