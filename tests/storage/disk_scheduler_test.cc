// engine/storage/disk_scheduler: who gets how much of a disk, in a model of its streams.
#include "engine/storage/disk_scheduler.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>

namespace sluice::storage::disk_scheduler_test {
namespace {

constexpr std::uint64_t kMiB = 1u << 20, kMs = 1'000'000, kStepNs = 100'000;
constexpr std::uint64_t kOption = 128 * kMiB;

class DiskSchedulerTest : public testing::Test {
 protected:
  /// Has an operation of its class under way whenever it may.
  struct User {
    User(DiskSchedulerTest& owner, DiskScheduler& on, DiskWork kind, NodeId follower)
        : test(owner), stream(on), work(kind), flow(on, kind, [this] { go(); }, follower) {}
    void go() {
      if (is_busy || is_paused || !flow.may_begin(test.now_ns_)) return;
      const std::size_t size = DiskScheduler::has_pace(work)
                                   ? 256u << 10
                                   : std::min(stream.piece_bytes(test.now_ns_), 4 * kMiB);
      is_busy = true;
      flow.charge(size);
      stream.on_begin(work, size);
      test.queued_ += size;
      test.queued_max_ = std::max(test.queued_max_, test.queued_);
      test.under_way_.insert({test.now_ns_ + time_ns, {this, size}});
    }
    DiskSchedulerTest& test;
    DiskScheduler& stream;
    DiskWork work;
    DiskScheduler::Flow flow;
    std::uint64_t time_ns = 200'000;  // of an operation
    std::uint64_t bytes = 0;
    bool is_busy = false, is_paused = false;
  };

  DiskScheduler& stream(std::size_t i) {
    while (streams_.size() <= i) streams_.emplace_back(&board_, kOption);
    return streams_[i];
  }
  User& add(std::size_t on, DiskWork work, NodeId follower = NodeId(2)) {
    return users_.emplace_back(*this, stream(on), work, follower);
  }
  /// One second, in which stream 0 commits `commit_bytes` in each millisecond. Then User::bytes are
  /// those of this second.
  void run(std::uint64_t commit_bytes) {
    for (User& user : users_) user.bytes = 0;
    queued_max_ = 0;
    for (const std::uint64_t end_ns = now_ns_ + 1000 * kMs; now_ns_ < end_ns; now_ns_ += kStepNs) {
      if (commit_bytes > 0 && now_ns_ % kMs == 0) stream(0).on_commit(commit_bytes, now_ns_);
      while (!under_way_.empty() && under_way_.begin()->first <= now_ns_) {
        const auto [user, size] = under_way_.extract(under_way_.begin()).mapped();
        queued_ -= size;
        user->bytes += size;
        user->stream.on_end(size, now_ns_);
        user->is_busy = false;
        user->go();
      }
      for (DiskScheduler& each : streams_) {
        if (each.due_ns() <= now_ns_) each.wake(now_ns_);
        if (now_ns_ % (10 * kMs) == 0) each.tick(now_ns_);
        ASSERT_GT(each.due_ns(), now_ns_) << "its timer would spin";
      }
      for (User& user : users_) {
        if (!user.flow.waits()) user.go();
      }
    }
  }
  void run_steady(std::uint64_t commit_bytes) {
    run(commit_bytes);
    run(commit_bytes);
  }
  /// In MiB.
  [[nodiscard]] double sum(DiskWork work) const {
    std::uint64_t bytes = 0;
    for (const User& user : users_) bytes += user.work == work ? user.bytes : 0;
    return static_cast<double>(bytes) / kMiB;
  }

  std::uint64_t now_ns_ = 1000 * kMs;
  DiskBoard board_;
  std::deque<DiskScheduler> streams_;
  std::deque<User> users_;
  std::multimap<std::uint64_t, std::pair<User*, std::size_t>> under_way_;
  std::size_t queued_ = 0, queued_max_ = 0;
};

class PaceOfTheOption : public DiskSchedulerTest, public testing::WithParamInterface<DiskWork> {};
INSTANTIATE_TEST_SUITE_P(DiskScheduler, PaceOfTheOption,
                         testing::Values(DiskWork::kCatchUp, DiskWork::kMove, DiskWork::kSnapshot),
                         [](const auto& each) {
                           return std::string(kDiskWorkNames[static_cast<std::size_t>(each.param)]);
                         });

TEST_P(PaceOfTheOption, GoesToOneStreamOrIsSharedByThirtyTwo) {
  const User& first = add(31, GetParam());
  run_steady(4096);
  EXPECT_NEAR(sum(GetParam()), 128, 2);
  for (std::size_t i = 0; i < 31; ++i) add(i, GetParam());
  run_steady(1024);
  EXPECT_NEAR(sum(GetParam()), 128, 8);
  EXPECT_NEAR(static_cast<double>(first.bytes) / kMiB, 4, 0.5);
  for (User& user : users_) user.is_paused = &user != &first;
  run_steady(4096);
  EXPECT_NEAR(sum(GetParam()), 128, 2) << "the others have given their parts back";
}

TEST_F(DiskSchedulerTest, EachFollowerGainsOnTheCommits) {
  add(0, DiskWork::kCatchUp, NodeId(2));
  add(0, DiskWork::kCatchUp, NodeId(3));
  run_steady(4096);
  EXPECT_NEAR(sum(DiskWork::kCatchUp), 2 * 128, 4);
  run_steady(kMiB / 4);
  EXPECT_NEAR(sum(DiskWork::kCatchUp), 2 * 1.5 * 250, 15);
}

TEST_F(DiskSchedulerTest, MovesYieldToAFollowerThatIsBehind) {
  add(1, DiskWork::kMove);
  add(2, DiskWork::kCatchUp);
  run_steady(4096);
  EXPECT_NEAR(sum(DiskWork::kMove), 32, 1);
}

TEST_F(DiskSchedulerTest, AFlowThatTookNothingForAWhileIsOwedNoBurst) {
  User& user = add(0, DiskWork::kCatchUp);
  run(4096);
  user.is_paused = true;
  run_steady(4096);
  user.is_paused = false;
  run(4096);
  EXPECT_LT(sum(DiskWork::kCatchUp), 128 + 4);
}

TEST_F(DiskSchedulerTest, OnlyADiskWithoutCommitsOfAnyStreamRests) {
  for (const DiskWork work : {DiskWork::kCatchUp, DiskWork::kUnlink, DiskWork::kScrub})
    add(1, work);
  run_steady(4096);
  EXPECT_NEAR(sum(DiskWork::kUnlink), 32, 1);
  EXPECT_EQ(sum(DiskWork::kScrub), 0);
  run_steady(0);
  EXPECT_GT(sum(DiskWork::kCatchUp), 500);
  EXPECT_GT(sum(DiskWork::kUnlink), 500);
  EXPECT_NEAR(sum(DiskWork::kScrub), 32, 1);
  add(2, DiskWork::kRead);
  run_steady(0);
  EXPECT_EQ(sum(DiskWork::kScrub), 0) << "somebody reads";
}

TEST_F(DiskSchedulerTest, ReadersOfAllStreamsShareAShortQueueWhileThereAreCommits) {
  for (std::size_t i = 0; i < 16; ++i) add(i % 4, DiskWork::kRead);
  run(0);
  EXPECT_EQ(queued_max_, 16 * 4 * kMiB);
  run_steady(4096);
  EXPECT_EQ(queued_max_, DiskScheduler::kQueueBytes);
  for (const User& user : users_) {
    EXPECT_NEAR(static_cast<double>(user.bytes) / kMiB, sum(DiskWork::kRead) / 16, 2);
  }
  EXPECT_GT(stream(1).counters(DiskWork::kRead).wait_ns, 1000 * kMs);
}

TEST_F(DiskSchedulerTest, EachClassKeepsItsFloorBehindSlowReaders) {
  add(0, DiskWork::kRead).time_ns = 50 * kMs;
  for (const DiskWork work :
       {DiskWork::kCatchUp, DiskWork::kZeroFill, DiskWork::kClean, DiskWork::kUnlink})
    add(0, work);
  add(0, DiskWork::kScrub).flow.set_need(10 * kMiB);
  run_steady(1024);
  EXPECT_GT(sum(DiskWork::kRead), 2);
  EXPECT_NEAR(sum(DiskWork::kCatchUp), 128, 4);
  EXPECT_NEAR(sum(DiskWork::kZeroFill), 8, 1);
  EXPECT_NEAR(sum(DiskWork::kClean), 32 + 1, 1);
  EXPECT_NEAR(sum(DiskWork::kUnlink), 32, 1);
  EXPECT_NEAR(sum(DiskWork::kScrub), 10, 1);
}

TEST_F(DiskSchedulerTest, ReadersKeepTheirFloorBehindSlowFollowers) {
  for (std::uint32_t node = 2; node < 8; ++node)
    add(0, DiskWork::kCatchUp, NodeId(node)).time_ns = (20 + node) * kMs;
  add(0, DiskWork::kRead);
  add(0, DiskWork::kCompact);
  run_steady(1024);
  EXPECT_GT(sum(DiskWork::kRead), 5);
  EXPECT_GT(sum(DiskWork::kCompact), 5);
}

TEST_F(DiskSchedulerTest, WorkThatFreesSpaceGoesFirstOnANearlyFullDisk) {
  for (int i = 0; i < 4; ++i) add(0, DiskWork::kRead).time_ns = 2 * kMs;
  add(0, DiskWork::kCompact).time_ns = 2 * kMs;
  run_steady(1024);
  const double usual = sum(DiskWork::kCompact);
  stream(0).set_short_of_space(true);
  run_steady(1024);
  EXPECT_GT(sum(DiskWork::kCompact), 2 * usual);
  EXPECT_GT(sum(DiskWork::kRead), 0);
  add(0, DiskWork::kClean);
  add(0, DiskWork::kUnlink);
  run_steady(1024);
  EXPECT_GT(sum(DiskWork::kClean), 200);
  EXPECT_GT(sum(DiskWork::kUnlink), 64);
  EXPECT_GT(sum(DiskWork::kRead), 0);
}

}  // namespace
}  // namespace sluice::storage::disk_scheduler_test
