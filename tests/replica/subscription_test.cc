#include "engine/replica/subscription.h"

#include <poll.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>

#include "tests/replica/helpers.h"

// The linker sends the calls of all threads through these (--wrap).
std::atomic<std::uint64_t> allocations_and_locks = 0;
extern "C" {
// NOLINTBEGIN(bugprone-reserved-identifier)
void* __real__Znwm(std::size_t size);
void* __wrap__Znwm(std::size_t size) { return ++allocations_and_locks, __real__Znwm(size); }
int __real_pthread_mutex_lock(pthread_mutex_t* mutex);
int __wrap_pthread_mutex_lock(pthread_mutex_t* mutex) {
  return ++allocations_and_locks, __real_pthread_mutex_lock(mutex);
}
// NOLINTEND(bugprone-reserved-identifier)
}

namespace sluice {
namespace {

struct SubscriptionTest : ::testing::Test {
  static constexpr GroupId kLog{1};
  /// So many entries of this size are more than twice what the node keeps in memory.
  static constexpr std::size_t kMany = 800, kLarge = 50'000;

  auto subscribe(const SubscribeOptions& options = {}) {
    return engine().subscribe(kLog, options).value();
  }
  static void expect(Subscription& log, std::uint64_t first, std::uint64_t last, std::size_t size) {
    while (first <= last) {
      const auto batch = log.next(kPatienceMs).value();
      ASSERT_FALSE(batch.empty());
      for (const LogEntry& entry : batch) {
        ASSERT_EQ(entry.producer, ProducerId(7));
        ASSERT_EQ(entry.sequence.value(), first);
        ASSERT_TRUE(entry.text() == payload_of(first++, size));
      }
    }
  }
  Engine& engine() { return *nodes.node(0); }
  Nodes nodes{{.groups = 2}};
};

TEST_F(SubscriptionTest, ItGoesFromMemoryToDiskAndBack) {
  const auto slow = subscribe(), sparing = subscribe({.credit_bytes = 1});
  append(engine(), kLog, kMany, kLarge);
  expect(*slow, 1, kMany, kLarge);
  expect(*sparing, 1, kMany, kLarge);
  EXPECT_TRUE(slow->next(0).value().empty());
  append(engine(), kLog, 1, 0, kMany + 1);
  pollfd event{slow->descriptor(), POLLIN, 0};
  EXPECT_EQ(::poll(&event, 1, kPatienceMs), 1);
  expect(*slow, kMany + 1, kMany + 1, 0);
}

TEST_F(SubscriptionTest, ItBeginsInsideABatchOrInTheFuture) {
  const Index last = append(engine(), kLog, 100, 10);
  expect(*subscribe({.from = last - 9}), 91, 100, 10);
  const auto ahead = subscribe({.from = last + 50});
  append(engine(), kLog, 100, 10, 101);
  expect(*ahead, 150, 200, 10);
}

TEST_F(SubscriptionTest, AnAtomicBatchComesWhole) {
  await_leadership(engine(), 2);
  Outsider writer(engine());
  writer.client->begin_epoch(0, {.group = kLog,
                                 .producer = ProducerId(9),
                                 .epoch = ProducerEpoch(2),
                                 .timeout_ms = kPatienceMs});
  writer.settle();
  writer.client->append_atomic(0,
                               {.group = kLog,
                                .producer = ProducerId(9),
                                .timeout_ms = kPatienceMs,
                                .epoch = ProducerEpoch(2)},
                               bytes_of("a,b,c"), 3);
  writer.settle();
  const auto log = subscribe({.from = writer.last + 2});
  const LogEntry entry = log->next(kPatienceMs).value().front();
  EXPECT_EQ(entry.index, writer.last);
  EXPECT_EQ(entry.records, 3u);
  EXPECT_EQ(entry.epoch, ProducerEpoch(2));
  EXPECT_EQ(entry.text(), "a,b,c");
}

TEST_F(SubscriptionTest, AnEntryCostsNoCopyNoAllocationAndNoLock) {
  constexpr std::uint64_t kEntries = 200'000;
  append(engine(), kLog, kEntries, 8);
  const auto one = subscribe(), other = subscribe();
  EXPECT_EQ(one->next(kPatienceMs)->front().data.data(),
            other->next(kPatienceMs)->front().data.data());
  const std::uint64_t before = allocations_and_locks;
  expect(*subscribe(), 1, kEntries, 8);
  EXPECT_GT(allocations_and_locks - before, 0u);
  EXPECT_LT(allocations_and_locks - before, kEntries / 100);
}

TEST_F(SubscriptionTest, APinHoldsItsOwnPagesBeyondTheNode) {
  append(engine(), kLog, 1, kLarge);
  auto log = subscribe({.credit_bytes = 1});
  const LogEntry entry = log->next(kPatienceMs).value().front();
  const Subscription::Pin pin = log->pin().value();
  log.reset();
  append(engine(), kLog, kMany, kLarge, 2);
  // The entry lies at the beginning of a ring that was full.
  const auto page = static_cast<std::uintptr_t>(::getpagesize());
  const auto far = reinterpret_cast<std::uintptr_t>(entry.data.data() + (8 << 20)) / page * page;
  wait_until([&] {
    unsigned char resident = 1;
    return ::mincore(reinterpret_cast<void*>(far), 1, &resident) == 0 && (resident & 1) == 0;
  });
  nodes.stop(0);
  EXPECT_TRUE(entry.text() == payload_of(1, kLarge));
}

TEST_F(SubscriptionTest, PinsHaveABudget) {
  const auto log = subscribe({.pin_bytes_max = 2 * kLarge});
  EXPECT_EQ(log->pin().error(), Errc::kInvalidRequest);
  append(engine(), kLog, 1, kLarge);
  expect(*log, 1, 1, kLarge);
  Subscription::Pin first = log->pin().value();
  append(engine(), kLog, 1, kLarge, 2);
  expect(*log, 2, 2, kLarge);
  EXPECT_EQ(log->pin().error(), Errc::kOverloaded);
  first.reset();
  EXPECT_TRUE(log->pin());
}

TEST_F(SubscriptionTest, ItSaysWhyItEnds) {
  const Index first = append(engine(), kLog, 1, 10);
  const auto behind = subscribe({.credit_bytes = 1});
  expect(*behind, 1, 1, 10);
  append(engine(), kLog, 1, 10, 2);
  ASSERT_EQ(trim(engine(), kLog, append(engine(), kLog, 1, 10, 3)), Errc::kOk);
  EXPECT_EQ(behind->next(kPatienceMs).error(), Errc::kTrimmed);
  EXPECT_EQ(subscribe({.from = first})->next(kPatienceMs).error(), Errc::kTrimmed);

  const auto oldest = subscribe({.from = SubscribeOptions::kOldest});
  expect(*oldest, 3, 3, 10);
  ASSERT_EQ(trim(engine(), kLog, std::nullopt), Errc::kOk);
  EXPECT_EQ(oldest->next(kPatienceMs).error(), Errc::kUnknownGroup);

  const auto other = engine().subscribe(GroupId(0), {}).value();
  nodes.stop(0);
  EXPECT_EQ(other->next(kPatienceMs).error(), Errc::kShuttingDown);
}

}  // namespace
}  // namespace sluice
