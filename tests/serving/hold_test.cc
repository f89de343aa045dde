// engine/group/holds: a reader keeps entries that trims delete, and no other reader sees them.
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "engine/group/holds.h"
#include "engine/serving/group_watch.h"
#include "engine/serving/read.h"
#include "tests/serving/fixture.h"

namespace sluice::serving::hold_test {
namespace {

constexpr std::uint64_t kToken = 7, kOtherToken = 8, kUnlimited = ~std::uint64_t{0};
constexpr std::uint32_t kLeaseMs = 60'000;
constexpr std::uint64_t kSecondNs = 1'000'000'000;

/// The log has a no-op, and data at the indexes 2 to 11.
class HoldTest : public ServingTest {
 protected:
  struct Reply {
    Errc code = Errc::kOk;
    Index first_index, held_from;
    Index first_batch;  // 0: it has none
    std::optional<segments::TrimPoint> start;
  };

  void SetUp() override {
    node_.lead();
    append(10);
    reads_.emplace(node_.io(), 32u << 10, node_.groups(), waiting_, node_.commit(), events());
    add_client();
  }
  void TearDown() override {
    clients_.clear();
    reads_.reset();
    ServingTest::TearDown();
  }

  group::Group& log() { return node_.group(); }
  void append(int batches) {
    for (int i = 0; i < batches; ++i)
      ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
    node_.commit_all();
  }
  void trim(std::uint64_t first) {
    ASSERT_EQ(node_.groups().propose_trim(log(), Index(first)).answer,
              group::Proposed::Answer::kPlaced);
    node_.commit_all();
    node_.groups().apply_trims(log());
  }
  Reply read(std::uint64_t from, std::uint64_t token = 0, std::uint64_t hold_from = 0,
             std::uint32_t lease_ms = 0) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientRead(envelope, 1, 0, from, 0, 0, 0,
                                           wire::ReadLevel::Committed, 0, /*with_start=*/true, 0,
                                           false, token, hold_from, lease_ms));
    const auto asked = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    EXPECT_EQ(
        reads_->on_frame(clients_[0].session, {FrameKind::kClientRead, asked, {}, asked.size()}),
        Taken::kYes);
    const std::vector<std::uint64_t> words = take_sent(clients_[0]);
    const auto bytes = std::as_bytes(std::span(words));
    const FrameView frame = parse_frame(bytes, bytes.size()).value();
    const wire::ClientReadReply& got = *envelope_as<wire::ClientReadReply>(frame).value();
    Reply reply{static_cast<Errc>(got.code()), Index(got.first_index()), Index(got.held_from()),
                Index{}, std::nullopt};
    if (!frame.batches.empty()) reply.first_batch = BatchView::trusted(frame.batches).first_index();
    if (const wire::LogStart* const start = got.start())
      reply.start = {Index(start->prev_index()), Term(start->prev_term()), start->prev_checksum()};
    return reply;
  }
  Index hold(std::uint64_t token, std::uint64_t from) {
    return read(1000, token, from, kLeaseMs).held_from;
  }

  std::optional<ReadRequests> reads_;
};

TEST_F(HoldTest, OnlyTheHolderReadsWhatATrimHasDeleted) {
  ASSERT_EQ(hold(kToken, 4), Index(4));
  const std::uint64_t deleted_bytes = 4 * BatchBuilder::size_for(100);
  trim(8);
  EXPECT_EQ(read(4, kToken).first_batch, Index(4));
  EXPECT_EQ(read(3, kToken).code, Errc::kTrimmed);
  for (const std::uint64_t token : {std::uint64_t{0}, kOtherToken}) {
    const Reply refused = read(7, token);
    EXPECT_EQ(refused.code, Errc::kTrimmed);
    EXPECT_EQ(refused.first_index, Index(8));
    EXPECT_EQ(refused.held_from, Index{});
  }
  EXPECT_EQ(log().size_bytes(), log().index.size_bytes() - deleted_bytes);
}

TEST_F(HoldTest, AHeldLogLooksAsItDoesWithoutTheHold) {
  ASSERT_EQ(hold(kToken, 1), Index(1));
  trim(8);
  const GroupView view = view_of(log());
  const auto start = read(1).start;
  const std::uint64_t size_bytes = log().size_bytes();
  const std::uint64_t count = counts_of(log(), 0, Index(3)).found_count();
  EXPECT_EQ(read(1000, kToken, group::kWholeLog.value()).held_from, Index{});
  node_.groups().review_holds(kUnlimited);
  ASSERT_EQ(log().index.first_index(), Index(8));
  EXPECT_FALSE(node_.groups().has_holds());
  EXPECT_EQ(view, view_of(log()));
  EXPECT_EQ(start, log().index.start());
  EXPECT_EQ(size_bytes, log().index.size_bytes());
  EXPECT_EQ(count, counts_of(log(), 0, Index(3)).found_count());
}

TEST_F(HoldTest, ALaterHoldGetsNoEntryThatWasDeletedBeforeIt) {
  ASSERT_EQ(hold(kToken, 1), Index(1));
  trim(6);
  EXPECT_EQ(hold(kOtherToken, 1), Index(6));
  trim(9);
  const Reply refused = read(5, kOtherToken);
  EXPECT_EQ(refused.code, Errc::kTrimmed);
  EXPECT_EQ(refused.start.value().prev_index, Index(5));
  EXPECT_EQ(read(6, kOtherToken).first_batch, Index(6));
}

TEST_F(HoldTest, BatchesAreRemovedAsTheHoldMovesOn) {
  ASSERT_EQ(hold(kToken, 1), Index(1));
  trim(10);
  EXPECT_EQ(read(6, kToken, 6).held_from, Index(6));
  EXPECT_EQ(read(6, kToken, 2).held_from, Index(6)) << "it never moves back";
  node_.groups().review_holds(kUnlimited);
  EXPECT_EQ(log().index.first_index(), Index(6));
  EXPECT_EQ(log().hidden().size_bytes, 4 * BatchBuilder::size_for(100));
}

TEST_F(HoldTest, AHoldEndsWhenItKeepsTooManyBytes) {
  ASSERT_EQ(hold(kToken, 2), Index(2));
  trim(10);
  const std::uint64_t held_bytes = 8 * BatchBuilder::size_for(100);
  node_.groups().review_holds(held_bytes);
  EXPECT_EQ(read(2, kToken).code, Errc::kOk);
  node_.groups().review_holds(held_bytes - 1);
  EXPECT_EQ(read(2, kToken).code, Errc::kTrimmed);
  EXPECT_EQ(log().index.first_index(), Index(10));
}

TEST_F(HoldTest, RetentionDoesNotCountHeldEntries) {
  ASSERT_EQ(hold(kToken, 1), Index(1));
  trim(8);
  const auto retained = [this](std::uint64_t bytes) {
    return group::first_retained(log().index, log().raft.commit_index(), {bytes, Retention::kAll},
                                 std::nullopt, log().hidden());
  };
  EXPECT_EQ(retained(log().size_bytes()), Index(8));
  EXPECT_EQ(retained(log().size_bytes() - 2 * BatchBuilder::size_for(100)), Index(10));
}

TEST_F(HoldTest, NoRunIsFoldedAcrossTheFirstIndexOfAReader) {
  ASSERT_EQ(hold(kToken, 1), Index(1));
  trim(5);
  ASSERT_EQ(hold(kOtherToken, 1), Index(5));
  trim(9);
  const auto splits = [this](std::uint64_t first, std::uint32_t count) {
    segments::GroupIndex::Entry run;
    run.first_index = Index(first);
    run.entry_count = count;
    return log().trim_splits(run);
  };
  EXPECT_TRUE(splits(3, 3));
  EXPECT_TRUE(splits(7, 3));
  EXPECT_FALSE(splits(5, 4));
}

TEST_F(HoldTest, AfterARestartTheTrimIsAppliedWhole) {
  ASSERT_EQ(hold(kToken, 4), Index(4));
  trim(8);
  node_.write();
  reads_.reset();
  clients_.clear();
  node_.start();
  node_.lead();
  node_.groups().apply_trims(log());
  EXPECT_EQ(log().index.first_index(), Index(8));
}

TEST(Holds, AHoldEndsWithoutRenewalsAndAfterADayWithThem) {
  group::Holds holds;
  const group::HoldRequest request{kToken, Index(1), kUnlimited};
  holds.take(request, Index(1), 0);
  holds.take({kToken, Index(2)}, Index(1), kSecondNs);  // a read is no renewal
  holds.end_overdue(group::kHoldLeaseNsMax - 1);
  EXPECT_FALSE(holds.empty());
  holds.end_overdue(group::kHoldLeaseNsMax);
  EXPECT_TRUE(holds.empty());

  for (std::uint64_t now_ns = 0; now_ns < group::kHoldAgeNsMax; now_ns += 60 * kSecondNs) {
    holds.take(request, Index(1), now_ns);
    holds.end_overdue(now_ns);
    ASSERT_FALSE(holds.empty());
  }
  holds.end_overdue(group::kHoldAgeNsMax);
  EXPECT_TRUE(holds.empty());
}

TEST(Holds, AGroupHasALimitedNumber) {
  group::Holds holds;
  for (std::uint64_t token = 1; token <= group::kHoldsMax + 1; ++token)
    holds.take({token, Index(1), kSecondNs}, Index(1), 0);
  EXPECT_EQ(holds.from_of(group::kHoldsMax), Index(1));
  EXPECT_EQ(holds.from_of(group::kHoldsMax + 1), Index{});
}

}  // namespace
}  // namespace sluice::serving::hold_test
