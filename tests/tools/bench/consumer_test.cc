#include "tools/bench/consumer.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "tests/tools/client/fake_client.h"
#include "tools/cli/text.h"

namespace sluice::tools {
namespace {

/// Two groups. The consumer begins at index 5 of node 1, and at index 1 of node 2.
class BenchConsumerTest : public testing::Test {
 protected:
  BenchConsumerTest() { consumer_.submit(client_, 0); }

  client::Entry entry(std::uint64_t index, std::uint64_t due_ns) {
    return raw(index, std::string(as_text(payload_.entry(index, due_ns))));
  }
  client::Entry raw(std::uint64_t index, std::string text) {
    return {Index(index), Term(1), false, as_bytes(texts_.emplace_back(std::move(text)))};
  }
  void answer(std::uint64_t group, std::vector<client::Entry> entries, std::uint64_t commit_index,
              std::uint64_t now_ns) {
    consumer_.on_read(group, {.commit_index = Index(commit_index), .entries = std::move(entries)},
                      now_ns);
    consumer_.submit(client_, now_ns);
  }
  [[nodiscard]] const client::ReadOptions& last_read() const {
    return client_.reads.back().options;
  }

  BenchPayload payload_{7, 40};
  std::vector<BenchConsumer::Start> starts_{{Index(5), NodeId(1)}, {Index(1), NodeId(2)}};
  BenchConsumer consumer_{starts_, payload_, 1000};
  FakeClient client_;
  std::deque<std::string> texts_;
};

TEST_F(BenchConsumerTest, WaitsInEachGroupAtItsNode) {
  ASSERT_EQ(client_.reads.size(), 2u);
  EXPECT_EQ(client_.reads[0].options.from, Index(5));
  EXPECT_EQ(client_.reads[0].options.node, NodeId(1));
  EXPECT_EQ(last_read().group, GroupId(1));
  EXPECT_EQ(last_read().node, NodeId(2));
  EXPECT_GT(last_read().wait_ms, 0u);
  consumer_.submit(client_, 1);
  EXPECT_EQ(client_.reads.size(), 2u) << "one read of a group at a time";
}

TEST_F(BenchConsumerTest, LatencyCountsFromTheMomentAnEntryWasDue) {
  consumer_.measure_from(1000);
  answer(0,
         {entry(5, 999), entry(6, 1000), raw(7, std::string(40, 'x')), raw(8, ""), entry(9, 1100)},
         9, 1200);
  EXPECT_EQ(consumer_.received(), 3u) << "two are somebody else's";
  EXPECT_EQ(consumer_.latency_ns().count(), 2u) << "one is of the warm-up";
  EXPECT_EQ(consumer_.latency_ns().percentile(0), 100u);
  EXPECT_EQ(consumer_.latency_ns().max(), 200u);
  EXPECT_EQ(last_read().from, Index(10));
  EXPECT_EQ(consumer_.problem(), "");
}

TEST_F(BenchConsumerTest, HasCaughtUpWhenItWasAtTheEndOfEachGroup) {
  answer(0, {entry(5, 0)}, 5, 10);
  answer(0, {entry(6, 0)}, 6, 20);
  answer(1, {entry(1, 0)}, 2, 30);
  EXPECT_FALSE(consumer_.caught_up());
  EXPECT_EQ(consumer_.unread(std::vector{Index(8), Index(2)}), 3u);
  answer(1, {entry(2, 0)}, 2, 40);
  answer(1, {entry(3, 0)}, 3, 50);
  ASSERT_TRUE(consumer_.caught_up());
  EXPECT_EQ(consumer_.caught_up()->at_ns, 40u);
  EXPECT_EQ(consumer_.caught_up()->received, 4u);
  EXPECT_EQ(consumer_.unread(std::vector{Index(6), Index(0)}), 0u);
}

TEST_F(BenchConsumerTest, CountsTrimmedEntriesAndGoesOnBehindThem) {
  consumer_.on_read(0, {.code = Errc::kTrimmed, .first_index = Index(25), .entries = {}}, 1);
  EXPECT_EQ(consumer_.missed(), 20u);
  EXPECT_EQ(consumer_.unread(std::vector{Index(30), Index(0)}), 6u);
  consumer_.submit(client_, 1);
  EXPECT_EQ(last_read().from, Index(25));
  answer(0, {entry(25, 0)}, 25, 2);
  EXPECT_EQ(consumer_.problem(), "");
}

TEST_F(BenchConsumerTest, AsksAnyNodeAMomentAfterItsOwnFailed) {
  answer(0, {entry(5, 0)}, 5, 1);
  client_.reads.clear();
  consumer_.on_read(0, {.code = Errc::kUnreachable, .entries = {}}, 2);
  consumer_.submit(client_, 2);
  EXPECT_TRUE(client_.reads.empty());
  consumer_.submit(client_, 1'000'000'000);
  ASSERT_EQ(client_.reads.size(), 1u);
  EXPECT_EQ(last_read().from, Index(6));
  EXPECT_EQ(last_read().node, kNoNode);
}

TEST_F(BenchConsumerTest, NamesAnEntryThatIsLeftOut) {
  answer(0, {entry(5, 0), entry(7, 0)}, 7, 1);
  EXPECT_EQ(consumer_.problem(), "a consumer of group 0, index 6: the node left it out");
}

TEST_F(BenchConsumerTest, NamesAnEntryWithWrongBytes) {
  std::string text(as_text(payload_.entry(1)));
  text.back() ^= 1;
  answer(1, {raw(1, text)}, 1, 1);
  EXPECT_EQ(consumer_.problem(), "a consumer of group 1, index 1: the bytes are wrong");
}

}  // namespace
}  // namespace sluice::tools
