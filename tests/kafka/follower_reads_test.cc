// A follower's stable offset does not outlive its replica. follower_world.h checks the other rules.
#include "tools/listeners/kafka/data/follower_reads.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <set>

namespace sluice::kafka::follower_reads_test {

constexpr GroupId kLog{2};

class KafkaFollowerReads : public testing::Test, FollowerReads::Host {
 protected:
  void run_jobs() {
    for (; !jobs_.empty(); jobs_.pop_front()) jobs_.front()();
  }
  void end_read() {
    jobs_.front()();
    jobs_.pop_front();
  }
  void set_end(std::int64_t end) {
    end_ = end;
    reads_.on_group(kLog);
  }
  /// Returns how far a consumer with read_committed may read.
  std::int64_t stable_offset() {
    reads_.check(kLog, /*wants_stable=*/true, [] {});
    run_jobs();
    return slot_.stable_offset;
  }
  /// The node loses its replica, and later gets one of a log that has begun again.
  void replace_replica() {
    set_end(0);
    run_jobs();
    open_from_ = 5;
    set_end(200);
  }

  FollowerReads reads_{*this};
  std::int64_t open_from_ = std::numeric_limits<std::int64_t>::max();

 private:
  FollowerSlot& slot(GroupId) override { return slot_; }
  [[nodiscard]] std::int64_t high_watermark(GroupId) const override { return end_; }
  std::int64_t stable_limit(GroupId) override { return open_from_; }
  void await_state(GroupId) override {}
  void catch_up(GroupId, std::function<void(bool)> done) override {
    jobs_.emplace_back([done] { done(true); });
  }
  void read_state(std::set<GroupId> logs,
                  std::function<void(const std::set<GroupId>&)> done) override {
    jobs_.emplace_back([logs, done] { done(logs); });
  }
  void wake_readers(GroupId) override {}

  FollowerSlot slot_;
  std::deque<std::function<void()>> jobs_;
  std::int64_t end_ = 100;
};

TEST_F(KafkaFollowerReads, ANewReplicaHidesItsOpenTransaction) {
  ASSERT_EQ(stable_offset(), 100);
  replace_replica();
  EXPECT_EQ(stable_offset(), 5);
}

TEST_F(KafkaFollowerReads, AlsoIfTheOldOneGoesDuringAReadOfTheState) {
  ASSERT_EQ(stable_offset(), 100);
  set_end(120);
  replace_replica();
  EXPECT_EQ(stable_offset(), 5);
}

TEST_F(KafkaFollowerReads, AlsoIfTheNewOneComesDuringThatRead) {
  ASSERT_EQ(stable_offset(), 100);
  set_end(120);
  set_end(0);
  set_end(200);
  end_read();  // this state is older than the new replica's transaction
  open_from_ = 5;
  EXPECT_EQ(stable_offset(), 5);
}

TEST_F(KafkaFollowerReads, AlsoIfTheOldOneGoesWithoutAConsumer) {
  ASSERT_EQ(stable_offset(), 100);
  for (int tick = 0; tick < 100; ++tick) {
    reads_.tick();
    run_jobs();
  }
  ASSERT_TRUE(reads_.is_idle());
  replace_replica();
  EXPECT_EQ(stable_offset(), 5);
}

}  // namespace sluice::kafka::follower_reads_test
