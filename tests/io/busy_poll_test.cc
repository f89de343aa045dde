// When a waiting thread looks for completions before it sleeps, as a rule and on a real ring.
#include "engine/io/busy_poll.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <thread>
#include <vector>

#include "tests/io/fixture.h"

namespace sluice::io::busy_poll_test {
namespace {

constexpr std::uint64_t kMs = 1'000'000;

TEST(BusyPollRule, LooksAfterShortWaitsAndSleepsAfterLongOnes) {
  BusyPoll poll(100);
  EXPECT_TRUE(poll.enabled());
  EXPECT_EQ(poll.window_ns(), 0u);  // nothing is known yet
  const auto wait = [&](std::uint64_t ns) {
    poll.on_waited(ns);
    poll.on_completion();
    return poll.window_ns();
  };
  EXPECT_EQ(wait(1'000), 100u);
  EXPECT_EQ(wait(1'001), 0u);
  EXPECT_EQ(wait(5), 100u);
}

TEST(BusyPollRule, AWaitThatOnlyTheClockEndedIsIdle) {
  BusyPoll poll(100);
  poll.on_waited(5);
  EXPECT_EQ(poll.window_ns(), 0u);
  poll.on_completion();
  EXPECT_EQ(poll.window_ns(), 100u);
}

TEST(BusyPollRule, TheLongestWindowDoesNotWrap) {
  constexpr std::uint64_t kMax = ~std::uint64_t{0};
  // Ten quarters of the second one wrap to almost nothing.
  for (const std::uint64_t window_ns : {kMax, (kMax / 10 + 1) * 4}) {
    BusyPoll poll(window_ns);
    poll.on_waited(kMax / 8);
    poll.on_completion();
    EXPECT_GT(poll.window_ns(), 0u);
  }
}

TEST(BusyPollRule, WithoutAWindowItNeverLooks) {
  BusyPoll poll(0);
  EXPECT_FALSE(poll.enabled());
  poll.on_waited(0);
  EXPECT_EQ(poll.window_ns(), 0u);
}

constexpr std::uint64_t kUs = 1'000;
constexpr std::uint64_t kWholeNs = 400 * kUs, kBriefNs = 100 * kUs;

/// A wait that work ends. Returns the window of the next one.
std::uint64_t wait_for_work(BusyPoll& poll, std::uint64_t ns) {
  poll.on_polled(std::min(ns, poll.window_ns()));
  poll.on_waited(ns);
  poll.on_completion();
  return poll.window_ns();
}

/// The same, but a thread that polls gets its core back only after `lost_ns`. Returns its time.
std::uint64_t wait_beside_another(BusyPoll& poll, std::uint64_t ns, std::uint64_t lost_ns) {
  const bool polls = poll.window_ns() > 0;
  if (polls) poll.on_polled(lost_ns);
  poll.on_waited(polls ? lost_ns : ns);
  poll.on_completion();
  return polls ? lost_ns : ns;
}

BusyPoll under_steady_load() {
  BusyPoll poll(kWholeNs);
  for (int i = 0; i < 100; ++i) wait_for_work(poll, 250 * kUs);
  return poll;
}

TEST(BusyPollRule, SteadyLoadGetsTheWholeWindowAlsoAfterASlowWrite) {
  BusyPoll poll = under_steady_load();
  EXPECT_EQ(poll.window_ns(), kWholeNs);
  EXPECT_EQ(wait_for_work(poll, 900 * kUs), kWholeNs);
}

TEST(BusyPollRule, SingleCommitsWithPausesGetABriefWindow) {
  BusyPoll poll = under_steady_load();
  const auto commit = [&] {
    return std::max({wait_for_work(poll, 700 * kUs), wait_for_work(poll, 250 * kUs),
                     wait_for_work(poll, 50 * kUs)});
  };
  for (int i = 0; i < 10; ++i) commit();
  for (int i = 0; i < 100; ++i) ASSERT_EQ(commit(), kBriefNs);
}

TEST(BusyPollRule, ASmallWindowIsNeverExceeded) {
  BusyPoll poll(20 * kUs);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(wait_for_work(poll, 10 * kUs), 20 * kUs);
}

TEST(BusyPollRule, BesideAComputingProgramItLosesLittleTimeAndPollsAgainAfterwards) {
  BusyPoll poll = under_steady_load();
  constexpr std::uint64_t kWaits = 100'000, kWaitNs = 250 * kUs;
  std::uint64_t total_ns = 0;
  for (std::uint64_t i = 0; i < kWaits; ++i)
    total_ns += wait_beside_another(poll, kWaitNs, 4 * kMs);
  EXPECT_LT(total_ns, kWaits * kWaitNs * 102 / 100);
  for (std::uint64_t ns = 0; ns < 500 * kMs; ns += kWaitNs) wait_for_work(poll, kWaitNs);
  EXPECT_EQ(poll.window_ns(), kWholeNs);
}

TEST(BusyPollRule, ARareStallOfAnyLengthDoesNotStopPolling) {
  BusyPoll poll = under_steady_load();
  for (int stall = 0; stall < 10; ++stall) {
    wait_beside_another(poll, 250 * kUs, stall == 0 ? 60'000 * kMs : 4 * kMs);
    for (int i = 0; i < 2'000; ++i) ASSERT_GT(wait_for_work(poll, 250 * kUs), 0u);
  }
}

/// A wait that a receive of so many bytes ends. Returns the window of the next one.
std::uint64_t wait_for_bytes(BusyPoll& poll, std::uint64_t ns, std::int32_t bytes) {
  wait_for_work(poll, ns);
  poll.on_transferred(bytes);
  return poll.window_ns();
}

TEST(BusyPollRule, LargeBatchesThatWaitForADiskGetNoPolling) {
  BusyPoll poll = under_steady_load();
  const auto commit = [&] {
    return std::max({wait_for_bytes(poll, 30 * kUs, 13'000), wait_for_work(poll, 250 * kUs),
                     wait_for_bytes(poll, 50 * kUs, 100)});
  };
  for (int i = 0; i < 100; ++i) ASSERT_EQ(commit(), 0u);
}

TEST(BusyPollRule, SingleEntriesThatWaitForADiskGetTheWholeWindow) {
  BusyPoll poll = under_steady_load();
  for (const std::int32_t bytes : {300, 4'400, -ECONNRESET}) {
    for (int i = 0; i < 100; ++i) ASSERT_EQ(wait_for_bytes(poll, 250 * kUs, bytes), kWholeNs);
  }
}

TEST(BusyPollRule, ItFollowsChangesOfTheLoad) {
  BusyPoll poll(kWholeNs);
  const auto window_after = [&](std::uint64_t wait_ns, std::int32_t bytes) {
    for (int i = 0; i < 20; ++i) wait_for_bytes(poll, wait_ns, bytes);
    return poll.window_ns();
  };
  EXPECT_EQ(window_after(250 * kUs, 13'000), 0u);
  EXPECT_EQ(window_after(60 * kUs, 13'000), kBriefNs) << "the disk has become fast";
  EXPECT_EQ(window_after(250 * kUs, 13'000), 0u);
  EXPECT_EQ(window_after(250 * kUs, 300), kWholeNs) << "one entry at a time";
}

std::uint64_t thread_cpu_ns() {
  timespec time{};
  EXPECT_EQ(::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time), 0);
  return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000'000 +
         static_cast<std::uint64_t>(time.tv_nsec);
}

/// How often this thread has slept. To give a core away between two looks does not count
/// (getrusage(2), ru_nvcsw).
long sleeps_of_thread() {
  rusage usage{};
  EXPECT_EQ(::getrusage(RUSAGE_THREAD, &usage), 0);
  return usage.ru_nvcsw;
}

class BusyPollTest : public IoTest {
 protected:
  /// A ring whose next wait looks for `window_ns`.
  void make_busy(std::uint64_t window_ns) {
    io_ = make({.busy_poll_ns = window_ns});
    Op soon;
    io_->timer(soon.completion, io_->now_ns() + 1);
    EXPECT_EQ(await(soon), 0);
    Op file;
    const std::string name = path("file");
    io_->open(file.completion, name.c_str(), {.create = true});
    ASSERT_GE(await(file), 0);
    io_->close(Handle{file.result});
  }
};

// Longer than a test may take: a wait that is not seen to end hangs.
constexpr std::uint64_t kForEver = 3'600'000 * kMs;

TEST_F(BusyPollTest, ATimerThatGoesOffMeanwhileIsSeen) {
  make_busy(kForEver);
  Op timer;
  const std::uint64_t due_ns = io_->now_ns() + 3 * kMs;
  io_->timer(timer.completion, due_ns);
  EXPECT_EQ(await(timer), 0);
  EXPECT_GE(io_->now_ns(), due_ns);
}

TEST_F(BusyPollTest, AWakeFromAnotherThreadIsSeen) {
  make_busy(kForEver);
  const auto waker = io_->make_waker();
  for (int i = 0; i < 100; ++i) {
    Op woken;
    io_->wait_for_wake(woken.completion, *waker);
    std::thread other([&] { waker->wake(); });
    EXPECT_EQ(await(woken), 0);
    other.join();
  }
}

TEST_F(BusyPollTest, WritesAndReadsComeBackWhileItLooks) {
  make_busy(kForEver);
  const Handle file = open(path("data"));
  for (std::uint64_t i = 0; i < 50; ++i) {
    const std::string text = "entry " + std::to_string(i);
    ASSERT_EQ(write(file, bytes_of(text), i * 64, /*durable=*/true),
              static_cast<std::int32_t>(text.size()));
    std::vector<std::byte> back(text.size());
    ASSERT_EQ(read(file, back, i * 64), static_cast<std::int32_t>(text.size()));
    EXPECT_EQ(text_of(back), text);
  }
  io_->close(file);
}

/// A wait of 60 ms, as this thread sees it.
struct Wait {
  std::uint64_t cpu_ns;
  long sleeps;
};
Wait wait_60_ms(Io& io) {
  const std::uint64_t begin_ns = thread_cpu_ns();
  const long begin_sleeps = sleeps_of_thread();
  Op timer;
  io.timer(timer.completion, io.now_ns() + 60 * kMs);
  while (timer.completion.pending()) io.run_once();
  return {.cpu_ns = thread_cpu_ns() - begin_ns, .sleeps = sleeps_of_thread() - begin_sleeps};
}
constexpr std::uint64_t kCpuOfSleepMax = 3 * kMs;

// The processor time says nothing here: between two looks the thread gives its core away, and on a
// machine with much to do others keep it for most of the wait. A thread that does not look sleeps
// in each wait, so one wait without sleep is enough; the kernel may make a thread sleep for memory.
TEST_F(BusyPollTest, ABusyThreadLooks) {
  long sleeps = 1;
  for (int i = 0; i < 20 && sleeps > 0; ++i) {
    make_busy(kForEver);
    sleeps = wait_60_ms(*io_).sleeps;
  }
  EXPECT_EQ(sleeps, 0);
}

// A wait that is late although the thread never slept: it has yielded its core.
TEST_F(BusyPollTest, BesideAComputingThreadFewWaitsLoseTheCore) {
  cpu_set_t all, one;
  ASSERT_EQ(::sched_getaffinity(0, sizeof all, &all), 0);
  CPU_ZERO(&one);
  CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &one);
  ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
  const std::jthread computing([](const std::stop_token& stop) {
    while (!stop.stop_requested()) continue;
  });
  make_busy(kWholeNs);
  const auto waker = io_->make_waker();
  constexpr int kWaits = 200;
  int lost = 0;
  for (int i = 0; i < kWaits; ++i) {
    Op woken, timer;
    waker->wake();
    io_->wait_for_wake(woken.completion, *waker);
    EXPECT_EQ(await(woken), 0);
    const long sleeps = sleeps_of_thread();
    const std::uint64_t begin_ns = io_->now_ns();
    io_->timer(timer.completion, begin_ns + 300 * kUs);
    EXPECT_EQ(await(timer), 0);
    lost += sleeps_of_thread() == sleeps && io_->now_ns() > begin_ns + 2 * kMs;
  }
  EXPECT_LT(lost, kWaits / 4);
  EXPECT_EQ(::sched_setaffinity(0, sizeof all, &all), 0);
}

TEST_F(BusyPollTest, AThreadThatReceivedALargeBatchSleepsInALongWait) {
  make_busy(kForEver);
  int sockets[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets), 0);
  std::vector<std::byte> batch(16 << 10);
  ASSERT_EQ(::write(sockets[0], batch.data(), batch.size()), std::ssize(batch));
  Op received;
  io_->recv(received.completion, Handle{sockets[1]}, batch);
  EXPECT_EQ(await(received), std::ssize(batch));
  EXPECT_GT(wait_60_ms(*io_).sleeps, 0);
  for (const int socket : sockets) io_->close(Handle{socket});
}

TEST_F(BusyPollTest, WithoutAWindowABusyThreadSleeps) {
  make_busy(0);
  const Wait wait = wait_60_ms(*io_);
  EXPECT_GT(wait.sleeps, 0);
  EXPECT_LT(wait.cpu_ns, kCpuOfSleepMax);
}

// The second wait: the first looks through its window, for the thread was busy before it.
TEST_F(BusyPollTest, AThreadThatOnlyItsClockWakesSleeps) {
  make_busy(40 * kMs);  // ten brief windows are longer than a wait
  (void)wait_60_ms(*io_);
  EXPECT_LT(wait_60_ms(*io_).cpu_ns, kCpuOfSleepMax);
}

}  // namespace
}  // namespace sluice::io::busy_poll_test
