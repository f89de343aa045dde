#include "tools/bench/load.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/tools/client/fake_client.h"
#include "tools/bench/payload.h"
#include "tools/cli/text.h"

namespace sluice::tools {
namespace {

TEST(BenchPayload, EntriesAreToldByTheirNumber) {
  BenchPayload payload(77, 64);
  std::set<std::string> seen;
  for (std::uint64_t number = 0; number < 10'000; ++number) {
    const auto bytes = payload.entry(number);
    ASSERT_EQ(bytes.size(), 64u);
    EXPECT_TRUE(seen.emplace(as_text(bytes)).second);
  }
  BenchPayload same(77, 64), other(78, 64);
  const std::string entry(as_text(payload.entry(5)));
  EXPECT_TRUE(same.matches(5, as_bytes(entry)));
  EXPECT_FALSE(same.matches(6, as_bytes(entry)));
  EXPECT_FALSE(other.matches(5, as_bytes(entry)));
  EXPECT_FALSE(same.matches(5, as_bytes(entry).first(63)));
}

TEST(BenchPayload, EachFlippedByteIsSeen) {
  BenchPayload payload(1, 100);
  const std::string entry(as_text(payload.entry(9)));
  for (std::size_t i = 0; i < entry.size(); ++i) {
    std::string wrong = entry;
    wrong[i] = static_cast<char>(wrong[i] ^ 1);
    EXPECT_FALSE(payload.matches(9, as_bytes(wrong))) << i;
  }
}

constexpr std::uint64_t kSecond = 1'000'000'000;

TEST(BenchLoad, ClosedLoopKeepsItsNumberUnderWayAndSpreadsOverGroups) {
  BenchPayload payload(1, 32);
  BenchLoad load({.groups = 3, .outstanding = 6}, payload);
  FakeClient client;
  load.start(0);
  load.submit(client, 100);
  ASSERT_EQ(client.appends.size(), 6u);
  for (std::uint32_t i = 0; i < 6; ++i) {
    EXPECT_EQ(client.appends[i].options.group, GroupId(i % 3));
    EXPECT_EQ(client.appends[i].options.producer, kNoProducer);
  }
  load.on_append(client.appends[4].tag, acknowledged_at(2), 350);
  EXPECT_EQ(load.recent().max(), 250u);
  load.submit(client, 400);
  ASSERT_EQ(client.appends.size(), 7u);
  EXPECT_EQ(client.appends[6].tag, client.appends[4].tag);
  EXPECT_EQ(load.acknowledged(), 1u);
  EXPECT_EQ(load.acked()[1].count(), 1u);
}

// A cluster that stands still looked fast, since only answers were counted.
TEST(BenchLoad, AnEntryWithoutAnAnswerCountsWithItsWait) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 2}, payload);
  FakeClient client;
  load.start(0);
  load.submit(client, 100);
  load.on_append(client.appends[0].tag,
                 {.status = client::Status::kUnknown, .code = Errc::kTimeout}, 5 * kSecond + 100);
  EXPECT_EQ(load.recent().max(), 5 * kSecond);
  load.on_append(client.appends[1].tag,
                 {.status = client::Status::kRefused, .code = Errc::kNoSpace}, 200);
  EXPECT_EQ(load.recent().count(), 1u) << "a refusal is no latency";
  EXPECT_EQ(load.refusal(), Errc::kNoSpace);
}

TEST(BenchLoad, EntriesThatFallDueTogetherLeaveTogetherAndTheirWaitCounts) {
  BenchPayload payload(1, 32);
  BenchLoad seldom({.outstanding = 100, .rate = 10'000}, payload);
  FakeClient client;
  seldom.start(kSecond);
  seldom.submit(client, kSecond);
  EXPECT_EQ(seldom.next_turn_ns(), seldom.next_due_ns()) << "100 us apart: each at its time";

  BenchLoad dense({.outstanding = 100, .rate = 1'000'000}, payload);
  client.appends.clear();
  dense.start(kSecond);
  dense.submit(client, kSecond);
  ASSERT_EQ(client.appends.size(), 1u);
  EXPECT_EQ(dense.next_due_ns(), kSecond + 1'000);
  const std::uint64_t turn = dense.next_turn_ns();
  EXPECT_EQ(turn, kSecond + 1'000 + BenchLoad::kSliceNs);
  dense.submit(client, turn);
  ASSERT_EQ(client.appends.size(), 1u + 1 + BenchLoad::kSliceNs / 1'000);
  dense.on_append(client.appends[1].tag, acknowledged_at(1), turn);
  EXPECT_EQ(dense.recent().max(), BenchLoad::kSliceNs) << "from the moment it was due";
  while (dense.next_due_ns() != 0) dense.submit(client, dense.next_due_ns());
  EXPECT_EQ(dense.next_turn_ns(), 0u) << "no slot is free";
}

// A cluster that stalls for a second must show a second, not the little that was asked meanwhile.
TEST(BenchLoad, OpenLoopCountsLatencyFromTheMomentAnEntryWasDue) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 2, .rate = 10}, payload);
  FakeClient client;
  load.start(kSecond);
  load.submit(client, kSecond);
  EXPECT_EQ(client.appends.size(), 1u);
  EXPECT_EQ(load.next_due_ns(), kSecond + kSecond / 10);
  load.submit(client, 2 * kSecond);  // the loop was away: 10 are due, 1 more has a slot
  EXPECT_EQ(client.appends.size(), 2u);
  EXPECT_EQ(load.next_due_ns(), 0u);
  load.on_append(client.appends[0].tag, acknowledged_at(1), 3 * kSecond);
  load.submit(client, 3 * kSecond);
  ASSERT_EQ(client.appends.size(), 3u);
  load.on_append(client.appends[2].tag, acknowledged_at(2), 3 * kSecond);
  EXPECT_GE(load.recent().percentile(0.01), kSecond * 18 / 10);  // due at 1.2 s, answered at 3 s
}

TEST(BenchLoad, OpenLoopSendsItsRate) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 100'000, .rate = 1000}, payload);
  FakeClient client;
  load.start(kSecond);
  for (std::uint64_t ms = 0; ms < 5000; ms += 7) load.submit(client, kSecond + ms * 1'000'000);
  EXPECT_NEAR(static_cast<double>(client.appends.size()), 5000, 10);
}

// A stall that lasts until the end must not take the entries that were due meanwhile with it.
TEST(BenchLoad, OpenLoopSendsWhatWasDueBeforeTheEnd) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 2, .rate = 10}, payload);
  FakeClient client;
  load.start(kSecond);
  load.submit(client, 2 * kSecond - 1);
  EXPECT_EQ(client.appends.size(), 2u);
  load.finish(2 * kSecond);  // 10 were due, 2 of them have a slot
  EXPECT_TRUE(load.behind());
  for (std::size_t answered = 0; !load.idle(); ++answered) {
    load.on_append(client.appends[answered].tag, acknowledged_at(answered + 1), 4 * kSecond);
    load.submit(client, 4 * kSecond);
  }
  EXPECT_EQ(client.appends.size(), 10u);
  EXPECT_FALSE(load.behind());
  EXPECT_EQ(load.recent().count(), 10u);
  EXPECT_EQ(load.recent().max(), 3 * kSecond);
  EXPECT_GE(load.recent().percentile(0.01), 2 * kSecond);
  load.stop();
  EXPECT_EQ(load.unsent(), 0u);
}

TEST(BenchLoad, OpenLoopCountsWhatWasDueAndNeverWentOut) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 2, .rate = 10}, payload);
  FakeClient client;
  load.start(kSecond);
  load.submit(client, 2 * kSecond - 1);
  load.finish(2 * kSecond);
  load.stop();
  EXPECT_EQ(load.unsent(), 8u);
  EXPECT_FALSE(load.behind());
  load.on_append(client.appends[0].tag, acknowledged_at(1), 3 * kSecond);
  load.submit(client, 3 * kSecond);
  EXPECT_EQ(client.appends.size(), 2u);
}

TEST(BenchLoad, ClosedLoopEndsAtTheEnd) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 2}, payload);
  FakeClient client;
  load.start(0);
  load.submit(client, 0);
  load.finish(1);
  load.on_append(client.appends[0].tag, acknowledged_at(1), 2);
  load.submit(client, 2);
  EXPECT_EQ(client.appends.size(), 2u);
  EXPECT_FALSE(load.behind());
  EXPECT_EQ(load.unsent(), 0u);
}

TEST(BenchLoad, RefusedAndUnknownAreCountedAndFreeTheirSlots) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 2}, payload);
  FakeClient client;
  load.start(0);
  load.submit(client, 0);
  load.on_append(client.appends[0].tag, refused_with(Errc::kOverloaded), 1);
  load.on_append(client.appends[1].tag, unknown_with(Errc::kTimeout), 1);
  EXPECT_TRUE(load.idle());
  EXPECT_EQ(load.refused(), 1u);
  EXPECT_EQ(load.unknown(), 1u);
  EXPECT_EQ(load.acknowledged(), 0u);
  load.stop();
  load.submit(client, 2);
  EXPECT_EQ(client.appends.size(), 2u);
}

TEST(BenchLoad, ProducersNumberTheEntriesOfEachGroupWithoutGaps) {
  BenchPayload payload(1, 32);
  BenchLoad load({.groups = 2, .outstanding = 6, .producers = true, .run_id = 5}, payload);
  FakeClient client;
  load.start(0);
  load.submit(client, 0);
  std::map<std::uint32_t, std::uint64_t> next;
  for (const auto& append : client.appends)
    EXPECT_EQ(append.options.sequence.value(), ++next[append.options.group.value()]);
  EXPECT_NE(client.appends[0].options.producer, client.appends[1].options.producer);
  load.on_append(client.appends[0].tag, unknown_with(Errc::kTimeout), 1);
  load.submit(client, 1);
  EXPECT_NE(client.appends[6].options.producer, client.appends[0].options.producer);
  EXPECT_EQ(client.appends[6].options.sequence, Sequence(1));
}

TEST(BenchLoad, EachClientAppendsToEachGroupWithAProducerOfItsOwn) {
  BenchPayload payload(1, 32);
  BenchLoad load({.groups = 2, .outstanding = 12, .producers = true, .run_id = 5, .clients = 3},
                 payload);
  FakeClient client;
  load.start(0);
  load.submit(client, 77);
  std::map<std::pair<std::size_t, GroupId>, ProducerId> producers;
  std::map<ProducerId, std::uint64_t> sequences;
  for (const auto& append : client.appends) {
    const std::pair lane(load.client_of(append.tag), append.options.group);
    EXPECT_EQ(producers.emplace(lane, append.options.producer).first->second,
              append.options.producer);
    EXPECT_EQ(append.options.sequence.value(), ++sequences[append.options.producer]);
    EXPECT_EQ(payload.header_of(as_bytes(append.data)).value().due_ns, 77u);
  }
  EXPECT_EQ(producers.size(), 6u);
  EXPECT_EQ(sequences.size(), 6u);
}

TEST(BenchLoad, TwoEntriesAtOneIndexAreAContradiction) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 2}, payload);
  FakeClient client;
  load.start(0);
  load.submit(client, 0);
  load.on_append(client.appends[0].tag, acknowledged_at(1), 1);
  EXPECT_FALSE(load.contradicted());
  load.on_append(client.appends[1].tag, acknowledged_at(1), 1);
  EXPECT_TRUE(load.contradicted());
}

TEST(BenchLoad, AnOpenLoopLingersUntilItsTimeIsOverOrABatchIsFull) {
  BenchPayload payload(1, 32);
  for (const std::uint64_t batch_entries : {4u, 100u}) {
    BenchLoad load({.rate = 1, .linger_ns = 5 * kSecond, .batch_entries = batch_entries}, payload);
    FakeClient client;
    load.start(kSecond);
    const std::uint64_t release_ns = (batch_entries == 4 ? 4 : 6) * kSecond;
    EXPECT_EQ(load.next_turn_ns(), release_ns);
    load.submit(client, release_ns - 1);
    EXPECT_TRUE(client.appends.empty());
    load.submit(client, release_ns + kSecond);
    ASSERT_EQ(client.appends.size(), batch_entries == 4 ? 4u : 7u);
    load.on_append(client.appends[0].tag, acknowledged_at(2), 8 * kSecond);
    EXPECT_EQ(load.recent().max(), 7 * kSecond) << "the wait counts";
    load.finish(9 * kSecond);
    load.submit(client, 9 * kSecond);
    EXPECT_EQ(client.appends.size(), 8u) << "nothing lingers after the end";
  }
}

TEST(BenchLoad, AClosedLoopLingersFromTheMomentWhenASlotIsFree) {
  BenchPayload payload(1, 32);
  BenchLoad load({.outstanding = 3, .linger_ns = 50, .batch_entries = 2}, payload);
  FakeClient client;
  load.start(100);
  load.submit(client, 100);
  ASSERT_EQ(client.appends.size(), 3u);
  EXPECT_EQ(load.next_turn_ns(), 0u);
  load.on_append(client.appends[0].tag, acknowledged_at(2), 110);
  load.submit(client, 159);
  EXPECT_EQ(client.appends.size(), 3u);
  EXPECT_EQ(load.next_turn_ns(), 160u);
  load.submit(client, 160);
  ASSERT_EQ(client.appends.size(), 4u);
  load.on_append(client.appends[3].tag, acknowledged_at(3), 170);
  EXPECT_EQ(load.recent().max(), 60u);
}

}  // namespace
}  // namespace sluice::tools
