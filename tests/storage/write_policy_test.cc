// engine/storage/write_policy: which mode a log finds, in a model of its disk and its clients.
#include "engine/storage/write_policy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <vector>

#include "segments/chunk_builder.h"

namespace sluice::storage::write_policy_test {
namespace {

using Mode = WritePolicy::Mode;
constexpr std::uint64_t kUs = 1'000, kSecond = 1'000'000'000;
constexpr std::size_t kBatchBytes = 328;

class WritePolicyTest : public testing::Test {
 protected:
  struct Outcome {
    double batches = 0, wait_ns = 0, queue_ns = 0, written_bytes = 0;
    std::uint32_t inflight_max = 0;
    [[nodiscard]] double mean_wait_us() const { return wait_ns / batches / kUs; }
    [[nodiscard]] double written_per_byte() const { return written_bytes / batches / kBatchBytes; }
  };
  struct Write {
    WritePolicy::Batches batches;
    std::vector<std::uint64_t> arrivals;
    std::uint64_t submitted_ns = 0;
    std::size_t size_bytes = 0;
  };

  /// Each one sends its next batch when the last one is written.
  void set_clients(int count) {
    open_loop_ns_ = 0;
    arrivals_.clear();
    for (int i = 0; i < count; ++i) arrivals_.insert(now_ns_ + about(300 * kUs));
    // Batches of the earlier load bring no further ones.
    owed_ = static_cast<int>(open_.size());
    for (const auto& [end_ns, write] : writes_) owed_ += static_cast<int>(write.arrivals.size());
  }
  void set_rate(std::uint64_t per_s) {
    open_loop_ns_ = kSecond / per_s;
    arrivals_ = {now_ns_};
  }

  Outcome run(std::uint64_t duration_ns) {
    Outcome outcome;
    for (const std::uint64_t end_ns = now_ns_ + duration_ns; now_ns_ < end_ns;) {
      while (!writes_.empty() && writes_.begin()->first <= now_ns_) {
        finish(writes_.extract(writes_.begin()).mapped(), outcome);
      }
      for (; !arrivals_.empty() && *arrivals_.begin() <= now_ns_;
           arrivals_.erase(arrivals_.begin())) {
        if (policy_.ends_before(kBatchBytes, used_bytes())) start();
        policy_.on_batch(kBatchBytes, inflight(), now_ns_);
        open_.push_back(now_ns_);
        if (open_loop_ns_ != 0) arrivals_.insert(now_ns_ + about(open_loop_ns_));
      }
      std::uint64_t next_ns = open_.empty() ? WritePolicy::kAfterAWrite : start_if_due();
      outcome.inflight_max = std::max(outcome.inflight_max, inflight());
      if (!writes_.empty()) next_ns = std::min(next_ns, writes_.begin()->first);
      if (!arrivals_.empty()) next_ns = std::min(next_ns, *arrivals_.begin());
      now_ns_ = next_ns;
    }
    return outcome;
  }
  Outcome run_steady() {
    (void)run(5 * kSecond);
    return run(10 * kSecond);
  }

  WritePolicy policy_{{}};
  std::uint64_t write_ns_ = 150 * kUs;
  bool disk_is_parallel_ = false, disk_is_full_ = false;

 private:
  [[nodiscard]] std::uint32_t inflight() const {
    return static_cast<std::uint32_t>(writes_.size());
  }
  std::uint64_t about(std::uint64_t ns) { return ns * (80 + random_() % 41) / 100; }

  [[nodiscard]] std::size_t used_bytes() const {
    return segments::kChunkHeaderBytes + open_.size() * (kBatchBytes + segments::kDescriptorBytes);
  }
  std::uint64_t start_if_due() {
    const std::uint64_t start_ns =
        policy_.start_ns({used_bytes(), inflight(), disk_is_full_}, now_ns_);
    if (start_ns > now_ns_) return start_ns;
    start();
    return WritePolicy::kAfterAWrite;
  }
  void start() {
    const std::size_t size_bytes = segments::round_up_to_block(used_bytes());
    free_ns_ = std::max(disk_is_parallel_ ? 0 : free_ns_, now_ns_) + about(write_ns_);
    writes_.insert(
        {free_ns_, {policy_.on_start(now_ns_), std::exchange(open_, {}), now_ns_, size_bytes}});
  }
  void finish(const Write& write, Outcome& outcome) {
    policy_.on_written(write.batches, write.size_bytes, write.submitted_ns, now_ns_);
    outcome.written_bytes += static_cast<double>(write.size_bytes);
    for (const std::uint64_t arrival_ns : write.arrivals) {
      outcome.batches += 1;
      outcome.wait_ns += static_cast<double>(now_ns_ - arrival_ns);
      outcome.queue_ns += static_cast<double>(write.submitted_ns - arrival_ns);
      if (open_loop_ns_ == 0 && --owed_ < 0) arrivals_.insert(now_ns_ + about(150 * kUs));
    }
  }

  std::uint64_t now_ns_ = kSecond, free_ns_ = 0, open_loop_ns_ = 0;
  int owed_ = 0;
  std::multiset<std::uint64_t> arrivals_;
  std::vector<std::uint64_t> open_;
  std::multimap<std::uint64_t, Write> writes_;
  std::mt19937_64 random_{1};
};

TEST_F(WritePolicyTest, AnOpenLoopOfSmallBatchesFillsItsBlocks) {
  set_rate(20'000);
  const Outcome outcome = run_steady();
  EXPECT_LT(outcome.written_per_byte(), 1.5);
  EXPECT_LT(outcome.queue_ns / outcome.batches, 250 * kUs);
}

TEST(WritePolicy, AWaitingChunkLeavesBeforeABatchThatWouldBeginABlock) {
  WritePolicy policy({.mode = Mode::kSpaced});
  policy.on_batch(kBatchBytes, 0, kSecond);
  EXPECT_FALSE(policy.ends_before(kBatchBytes, 4000)) << "a burst stays in one chunk";
  ASSERT_EQ(policy.start_ns({500}, kSecond), kSecond + WritePolicy::kHoldNs);
  EXPECT_FALSE(policy.ends_before(kBatchBytes, 3300));
  EXPECT_TRUE(policy.ends_before(kBatchBytes, 4000));
  EXPECT_FALSE(policy.ends_before(4000, 500)) << "it would be mostly padding";
}

TEST_F(WritePolicyTest, ALoneClientNeverWaits) {
  for (const std::uint64_t write_us : {20u, 150u, 1000u}) {
    write_ns_ = write_us * kUs;
    set_clients(1);
    (void)run(10'000 * kUs);
    EXPECT_EQ(run(10 * kSecond).queue_ns, 0) << write_us;
  }
}

TEST_F(WritePolicyTest, NorDoesOneThatIsLeftOverFromAHeavierLoad) {
  set_rate(20'000);
  (void)run_steady();
  set_clients(1);
  (void)run(12 * WritePolicy::kHoldNs);
  EXPECT_EQ(run(10 * kSecond).queue_ns, 0);
}

TEST_F(WritePolicyTest, ClientsThatWaitForTheirAnswersKeepTheirRate) {
  for (const int clients : {2, 4, 8, 16, 64}) {
    set_clients(clients);
    policy_ = WritePolicy({.mode = Mode::kSerial});
    const double serial = run_steady().batches;
    set_clients(clients);
    policy_ = WritePolicy({});
    EXPECT_GT(run_steady().batches, 0.97 * serial) << clients;
  }
}

TEST_F(WritePolicyTest, SmallWritesOverlapWhileTheDiskGainsFromIt) {
  write_ns_ = 1000 * kUs;
  for (const int clients : {4, 16}) {
    set_clients(clients);
    disk_is_parallel_ = true;
    const Outcome parallel = run_steady();
    EXPECT_LT(parallel.mean_wait_us(), 1250) << clients;
    EXPECT_EQ(parallel.inflight_max, 4u);
    disk_is_parallel_ = false;
    const Outcome serial = run_steady();
    EXPECT_LT(serial.mean_wait_us(), 1950) << clients;
  }
}

TEST_F(WritePolicyTest, TheLimitOfWritesAndAFullDiskPreventOverlaps) {
  write_ns_ = 1000 * kUs;
  disk_is_parallel_ = true;
  set_clients(8);
  policy_ = WritePolicy({.writes_inflight_max = 1});
  EXPECT_EQ(run_steady().inflight_max, 1u);
  policy_ = WritePolicy({.mode = Mode::kOverlapped});
  disk_is_full_ = true;
  EXPECT_EQ(run_steady().inflight_max, 1u);
}

TEST_F(WritePolicyTest, TheLongestWaitBoundsTheWritesAndATargetSizeEndsIt) {
  set_rate(5'000);
  policy_ = WritePolicy({.wait_ns = 2'000 * kUs});
  const Outcome waiting = run_steady();
  EXPECT_LE(waiting.written_bytes / 10, 500 * 8192) << "at most two blocks in 2 ms";
  EXPECT_NEAR(waiting.queue_ns / waiting.batches, 1'100 * kUs, 200 * kUs);
  policy_.change({.target_bytes = 4096, .wait_ns = 100'000 * kUs});
  const Outcome bounded = run_steady();
  EXPECT_LT(bounded.queue_ns / bounded.batches, 1'500 * kUs);
}

TEST_F(WritePolicyTest, WithoutAWaitEachBatchIsWrittenAtOnceBesideOthers) {
  write_ns_ = 500 * kUs;
  disk_is_parallel_ = true;
  set_rate(5'000);
  policy_ = WritePolicy({.wait_ns = 0});
  EXPECT_EQ(run_steady().queue_ns, 0);
}

/// The pause after a write of 1600 ms, which a batch has missed by `missed_ms`.
std::uint64_t pause_ms(std::uint64_t missed_ms, std::uint64_t flush_before_ms = 1600) {
  constexpr std::uint64_t kMs = 1'000 * kUs, kBegin = 10 * kSecond, kEnd = kBegin + 1600 * kMs;
  FlushTime flushes;
  flushes.record(0, flush_before_ms * kMs);
  flushes.record(kBegin, kEnd);
  WritePolicy policy({});
  policy.on_batch(kBatchBytes, /*writes_inflight=*/1, kBegin + missed_ms * kMs);
  policy.gather_after(kBegin, kEnd, flushes);
  return (policy.start_ns({.used_bytes = kBatchBytes}, kEnd) - kEnd) / kMs;
}

TEST(SlowWrites, OnlyTheNodeThatIsAheadWaitsForTheOther) {
  EXPECT_EQ(pause_ms(300), 500u);
  EXPECT_EQ(pause_ms(699), 899u);
  EXPECT_EQ(pause_ms(700), 100u);
}

TEST(SlowWrites, FlushesThatVaryWaitForNoOtherNode) { EXPECT_EQ(pause_ms(100, 800), 50u); }

}  // namespace
}  // namespace sluice::storage::write_policy_test
