// Fetch sessions: epochs, users, the pool, and what an idle poll looks at. fetch_simulation.cc
// checks what the answers have.
#include "tools/listeners/kafka/data/fetch_session.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace sluice::kafka {
namespace {

class KafkaFetchSession : public testing::Test {
 protected:
  struct Polled {
    ErrorCode error = ErrorCode::kNone;
    std::int32_t id = 0;
    std::size_t visited = 0, answered = 0;
  };

  /// It names the partitions from 0 to `count` - 1.
  static FetchRequest request(std::int32_t id, std::int32_t epoch, std::int32_t count = 0) {
    FetchRequest result{.session_id = id, .session_epoch = epoch, .topics = {{"t"}}};
    for (std::int32_t i = 0; i < count; ++i) result.topics[0].partitions.push_back({.index = i});
    return result;
  }

  /// All logs are empty.
  static Polled poll(FetchSessions& sessions, const FetchRequest& asked,
                     const char* user = "anna") {
    const auto [error, session] = sessions.begin(asked, user);
    Polled polled{error};
    if (session == nullptr) return polled;
    for (FetchSession::Entry* const entry : session->take_due()) {
      session->watch(*entry, {GroupId(static_cast<std::uint32_t>(entry->index))});
      ++polled.visited;
      if (session->report(*entry, {.high_watermark = 0, .log_start_offset = 0})) ++polled.answered;
    }
    polled.id = sessions.end(*session, 0);
    return polled;
  }

  std::shared_ptr<FetchSessionPool> pool_ =
      std::make_shared<FetchSessionPool>(500'000, INT32_MAX - 1);
  FetchSessions one_{pool_}, other_{pool_};  // two threads
};

TEST_F(KafkaFetchSession, AnIdlePollVisitsOnlyThePartitionsThatHaveChanged) {
  const Polled full = poll(one_, request(0, 0, 2000));
  EXPECT_EQ(full.answered, 2000u);
  EXPECT_EQ(poll(one_, request(full.id, 1)).visited, 0u);
  one_.on_change(GroupId(7));
  one_.on_change(GroupId(7));
  one_.on_change(GroupId(5000));
  const Polled polled = poll(one_, request(full.id, 2, 2));
  EXPECT_EQ(polled.visited, 3u);
  EXPECT_EQ(polled.answered, 0u);
  EXPECT_EQ(poll(one_, request(full.id, 3)).visited, 0u);
}

TEST_F(KafkaFetchSession, OnlyTheNextEpochContinuesASession) {
  const std::int32_t id = poll(one_, request(0, 0, 1)).id;
  for (const std::int32_t epoch : {2, -2})
    EXPECT_EQ(poll(one_, request(id, epoch)).error, ErrorCode::kInvalidFetchSessionEpoch);
  EXPECT_EQ(poll(one_, request(id, 1)).id, id);
  EXPECT_EQ(poll(one_, request(id, 1)).error, ErrorCode::kInvalidFetchSessionEpoch);
  EXPECT_EQ(poll(other_, request(id, 2)).error, ErrorCode::kFetchSessionIdNotFound);
  EXPECT_EQ(next_fetch_epoch(INT32_MAX), 1);
}

TEST_F(KafkaFetchSession, AFullFetchOrTheLastForgottenPartitionClosesASession) {
  const std::int32_t first = poll(one_, request(0, 0, 1)).id;
  const std::int32_t second = poll(one_, request(first, 0, 1)).id;
  EXPECT_EQ(first, INT32_MAX);
  EXPECT_EQ(second, 1);
  EXPECT_EQ(poll(one_, request(first, 1)).error, ErrorCode::kFetchSessionIdNotFound);
  EXPECT_EQ(poll(one_, request(second, -1, 1)).id, 0);
  EXPECT_TRUE(one_.empty());

  FetchRequest forgets = request(poll(one_, request(0, 0, 2)).id, 1);
  forgets.forgotten_topics = {{"unknown", {0}}, {"t", {1, 1, 9, 0}}};
  const Polled polled = poll(one_, forgets);
  EXPECT_EQ(polled.error, ErrorCode::kNone);
  EXPECT_EQ(polled.id, 0);
  EXPECT_EQ(pool_->memory()->used_bytes(), 0u);
}

TEST_F(KafkaFetchSession, ASessionEndsIfItsConsumerChangesBetweenNamesAndIds) {
  FetchRequest with_ids = request(poll(one_, request(0, 0, 1)).id, 1);
  with_ids.has_ids = true;
  EXPECT_EQ(poll(one_, with_ids).error, ErrorCode::kFetchSessionIdNotFound);
  EXPECT_TRUE(one_.empty());
}

TEST_F(KafkaFetchSession, AnotherUserNeitherUsesNorClosesASession) {
  const std::int32_t id = poll(one_, request(0, 0, 1)).id;
  EXPECT_EQ(poll(one_, request(id, 1), "eve").error, ErrorCode::kFetchSessionIdNotFound);
  EXPECT_EQ(poll(one_, request(id, -1), "eve").error, ErrorCode::kNone);
  EXPECT_EQ(poll(one_, request(id, 1)).id, id);
}

TEST_F(KafkaFetchSession, ALongPollKeepsItsSessionUntilItEnds) {
  const std::int32_t id = poll(one_, request(0, 0, 1)).id;
  FetchSession* const session = one_.begin(request(id, 1), "anna").session;
  ASSERT_NE(session, nullptr);
  EXPECT_EQ(poll(one_, request(id, 2)).error, ErrorCode::kInvalidFetchSessionEpoch);
  one_.expire(FetchSessions::kUnusedNsMax);
  EXPECT_EQ(poll(one_, request(id, -1)).id, 0);
  EXPECT_EQ(poll(one_, request(id, 2)).error, ErrorCode::kFetchSessionIdNotFound);
  int wakes = 0;
  session->on_due = [&] { ++wakes; };
  one_.on_change(GroupId(0));
  EXPECT_EQ(wakes, 1);
  EXPECT_EQ(one_.end(*session, 0), 0);
  EXPECT_TRUE(one_.empty());
}

TEST_F(KafkaFetchSession, AllThreadsShareOnePoolAndUnusedSessionsMakeRoom) {
  const std::int32_t large = poll(one_, request(0, 0, 2000)).id;
  const Polled refused = poll(other_, request(0, 0, 2000));
  EXPECT_EQ(refused.error, ErrorCode::kNone);
  EXPECT_EQ(refused.id, 0);
  const std::int32_t small = poll(other_, request(0, 0, 1)).id;
  EXPECT_NE(small, large);
  EXPECT_EQ(poll(other_, request(small, 1, 2000)).error, ErrorCode::kFetchSessionIdNotFound);
  EXPECT_TRUE(other_.empty());

  one_.expire(FetchSessions::kCrowdedNsMax - 1);
  EXPECT_FALSE(one_.empty());
  one_.expire(FetchSessions::kCrowdedNsMax);
  EXPECT_GT(poll(other_, request(0, 0, 1000)).id, 0);
  other_.expire(FetchSessions::kUnusedNsMax - 1);
  EXPECT_FALSE(other_.empty());
  other_.expire(FetchSessions::kUnusedNsMax);
  EXPECT_EQ(pool_->memory()->used_bytes(), 0u);
}

}  // namespace
}  // namespace sluice::kafka
