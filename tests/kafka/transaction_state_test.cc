// Transactions in the state: limits, expiry, deletions and repairs. The simulation has the
// protocol.
#include <gtest/gtest.h>

#include "tests/kafka/snapshot_bytes.h"
#include "tests/kafka/transaction_fixture.h"
#include "tools/listeners/kafka/protocol/codec.h"
#include "tools/listeners/kafka/transactions/admission.h"
#include "tools/listeners/kafka/transactions/coordinator.h"

namespace sluice::kafka {
namespace {

using test::KafkaTransactions;

TEST_F(KafkaTransactions, ACommandKeepsItsBytes) {
  const std::string bytes =
      encode_command(command::Transact{command::EndTransaction{kNow, "a", {2, 3}, true}});
  EXPECT_EQ(bytes, std::string("SLKC\2\20\3\0\0\0\0\0\0\0\1\2a\0\0\0\0\0\0\0\2\0\3\1", 28));
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(decode_command(bytes.substr(0, size)));
}

TEST_F(KafkaTransactions, ADamagedSnapshotIsRefusedOrUsable) {
  add("a", kA), end("a", kA, false);
  add("a", kA), consume("a", "g", kB, 1), end("a", kA);
  add("a", kA), add("a", kB), consume("a", "g", kB, 2), end("a", kA);
  const std::string whole = test::snapshot_of(state);
  std::size_t refused = 0;
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::string bytes = whole;
    bytes[at] ^= 4;
    try {
      test::restore(state, bytes);
    } catch (const std::exception&) {
      ++refused;
      continue;
    }
    EXPECT_NO_THROW(run(command::RepairTransactions{"new", {{kA, {15}}}, true})) << at;
  }
  EXPECT_GT(refused, 0u);
}

TEST_F(KafkaTransactions, AnExhaustedEpochGivesANewProducerAlsoToARetry) {
  for (int i = 0; i < Transactions::kRetiredEpoch; ++i) init("a");
  const ProducerName last = owner("a");
  add("a", kA);
  EXPECT_EQ(init("a", last), ErrorCode::kConcurrentTransactions);
  end("a", kA, false);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(init("a", last), ErrorCode::kNone);
    EXPECT_EQ(owner("a"), (ProducerName{last.id + 1, 0}));
  }
  init("a");
  EXPECT_EQ(init("a", last), ErrorCode::kProducerFenced);
}

TEST_F(KafkaTransactions, ItTimesOutAlthoughTheClockIsSetBack) {
  add("a", kA);
  clock_ms -= 3'600'000;
  TransactionCoordinator coordinator(kNow, all(), *this);
  pass(coordinator, 0), pass(coordinator, 999);
  EXPECT_EQ(all().running().at("a").decision, Decision::kNone);
  pass(coordinator, 1);
  EXPECT_EQ(all().running().at("a").decision, Decision::kAbort);
}

TEST_F(KafkaTransactions, AnOldConnectionSendsOffsetsOnceItHasAddedToTheTransaction) {
  init("a");
  steady_ms = 1;
  TransactionCoordinator coordinator(kNow, all(), *this);
  EXPECT_FALSE(coordinator.admits_offsets("a", owner("a"), /*connected_ns=*/5));
  coordinator.add("a", owner("a"), {}, {5, [] { return false; }, [](Verdict) {}});
  EXPECT_FALSE(coordinator.admits_offsets("a", owner("a"), 6));
  EXPECT_TRUE(coordinator.admits_offsets("a", owner("a"), 5));
}

TEST_F(KafkaTransactions, AGroupJoinsAnOpenTransactionWithoutACommand) {
  init("a");
  TransactionCoordinator coordinator(kNow, all(), *this);
  const auto is_answered_at_once = [&](ProducerName producer, std::int64_t connected_ns) {
    const auto error = std::make_shared<std::optional<ErrorCode>>();
    coordinator.add(
        "a", producer, {},
        {connected_ns, [] { return false; }, [error](Verdict is) { *error = is.error; }});
    return *error == ErrorCode::kNone;
  };
  EXPECT_FALSE(is_answered_at_once(owner("a"), 5));
  pass(coordinator, 0), add("a", kA);
  EXPECT_TRUE(is_answered_at_once(owner("a"), 5) && proposed.empty());
  EXPECT_FALSE(is_answered_at_once({owner("a").id, 7}, 5));
  EXPECT_FALSE(is_answered_at_once(owner("a"), 6));
  run(command::EndTransaction{kNow, "a", owner("a"), true});
  EXPECT_FALSE(is_answered_at_once(owner("a"), 6));
}

TEST_F(KafkaTransactions, AnUnfinishedRepairCutsNoLaterAbortedRange) {
  run(command::RepairTransactions{"new", {{kA, {0}}}});
  add("a", kA), end("a", kA, false);
  run(command::RepairTransactions{"", {{kB, {0}}}, true});
  EXPECT_TRUE(is_aborted("a", kA, 5));
}

TEST_F(KafkaTransactions, TheNextOneIsRefusedUntilTheLastMarker) {
  add("a", kA), add("a", kB), end("a", kA);
  EXPECT_EQ(add("a", kC), ErrorCode::kConcurrentTransactions);
  EXPECT_EQ(init("a"), ErrorCode::kConcurrentTransactions);
  end("a", kB);
  EXPECT_EQ(add("a", kC), ErrorCode::kNone);
}

TEST_F(KafkaTransactions, ARangeWaitsForANewVoterAndNotForARemovedOne) {
  add("a", kA), end("a", kA, false);
  run(command::ForgetAborted{kA, 0, /*cleaned_end=*/10, /*node=*/1, {1, 2, 3}});
  run(command::ForgetAborted{kA, 0, 10, 2, {1, 2, 4}});
  EXPECT_EQ(all().range_count(), 1u);
  run(command::ForgetAborted{kA, 0, 10, 4, {1, 2, 4}});
  EXPECT_EQ(all().range_count(), 0u);
}

TEST_F(KafkaTransactions, IdleIdsExpireAndTheOldLimitOfIdsHolds) {
  TransactionCoordinator coordinator(kNow, all(), *this);
  add("waits for a marker", kA);
  init("idle");
  pass(coordinator, Transactions::kIdleMs);
  EXPECT_EQ(all().ids().size(), 2u);
  pass(coordinator, 60'000);
  EXPECT_EQ(all().find_id("idle"), nullptr);
  for (std::size_t i = 1; i < Transactions::kIdsMax; ++i) init(std::to_string(i));
  EXPECT_EQ(init("one more"), ErrorCode::kPolicyViolation);
  EXPECT_EQ(init("1"), ErrorCode::kNone);
}

TEST_F(KafkaTransactions, AtItsLimitOfRangesAPartitionWaitsUntilRecordsAreGone) {
  for (std::size_t i = 0; i < Transactions::kPartitionRangesMax; ++i)
    add("a", kA), end("a", kA, false);
  test::restore(state, test::snapshot_of(state));
  EXPECT_EQ(add("a", kA), ErrorCode::kPolicyViolation);
  EXPECT_EQ(add("a", kB), ErrorCode::kNone);
  const AbortedRanges copy = all().partition(kA).aborted;
  run(command::ForgetAborted{kA, /*deleted_end=*/25, 0, 1, {1}});
  EXPECT_EQ(all().range_count(), Transactions::kPartitionRangesMax - 2);
  for (std::int64_t at = 20; at < 2'500'000; at += 997) ASSERT_TRUE(is_aborted("a", kA, at));
  EXPECT_TRUE(copy.covers(owner("a").id, 0));
  EXPECT_EQ(add("a", kA), ErrorCode::kNone);
}

TEST_F(KafkaTransactions, AMarkThatIsOlderThanTheHistoryStillCompactsEarlierCommits) {
  const std::string id(1000, 'i');  // the history has about 7,000 of its commits
  const std::int64_t began_ms = clock_ms;
  for (int i = 0; i < 20'000; ++i, clock_ms += 10) {
    add(id, kA);
    end(id, kA);
  }
  // An offset for each millisecond.
  ASSERT_GT(all().partition(kA).settled_marker, 110'000);
  const std::int64_t compactable = all().compactable_end(kA, began_ms + 110'000);
  EXPECT_LE(compactable, 105'010);
  EXPECT_GE(compactable, 70'000);
}

TEST_F(KafkaTransactions, TheDeletionOfATopicCompletesACommitThatWaitsForIt) {
  add("a", kA), add("a", kC);
  consume("a", "g", kB, 5), consume("a", "g", kC, 6);
  end("a", kA);
  EXPECT_EQ(state.find_group("g"), nullptr);
  apply(command::DeleteTopic{"u", {2}});
  EXPECT_TRUE(all().running().empty() && all().pending_logs("g").empty());
  EXPECT_EQ(state.groups().at("g").offsets.size(), 1u);
  EXPECT_EQ(offset("g", kB), 5);
}

TEST_F(KafkaTransactions, TheOffsetThatWasSentLastCounts) {
  add("a", kA), add("b", kA);
  consume("a", "g", kB, 1), consume("a", "g", kC, 1), consume("b", "g", kB, 2);
  apply(command::Commit{kNow, "g", {{kC, 3}}});
  EXPECT_EQ(apply(command::DeleteGroup{kNow, "g"}).error, ErrorCode::kNonEmptyGroup);
  end("b", kA), end("a", kA);
  EXPECT_EQ(offset("g", kB), 2);
  EXPECT_EQ(offset("g", kC), 3);
}

TEST_F(KafkaTransactions, ARestoreUndoesTheConsumersOfAnUndoneCommitAndNoOthers) {
  add("source", kA), end("source", kA);
  add("reader", kB), consume("reader", "g", kA, 10), end("reader", kB);
  add("source", kA), end("source", kA);
  add("reader", kB), consume("reader", "g", kA, 20), end("reader", kB);
  add("other", kB), end("other", kB);
  run(command::RepairTransactions{"new", {{kA, {15}}}});
  run(command::RepairTransactions{"new", {{kB, {30}}}, true});
  EXPECT_TRUE(is_aborted("source", kA, 10) && is_aborted("reader", kB, 10));
  EXPECT_FALSE(is_aborted("source", kA, 0) || is_aborted("reader", kB, 0) ||
               is_aborted("other", kB, 20));
  EXPECT_EQ(offset("g", kA), 10);
}

TEST_F(KafkaTransactions, ARestoreUndoesTheNextOwnerOfAnUndoneOffset) {
  apply(command::Commit{kNow, "g", {{kC, 1}}});
  add("old", kA), consume("old", "g", kC, 2), end("old", kA);
  add("next", kB), consume("next", "g", kC, 3), end("next", kB);
  run(command::RepairTransactions{"new", {{kA, {5}}, {kB, {10}}}, true});
  EXPECT_TRUE(is_aborted("next", kB, 0));
  EXPECT_EQ(offset("g", kC), 1);
}

TEST_F(KafkaTransactions, ForgottenRangesComeBackOnceAndOnlyBeforeTheAdoption) {
  for (const bool commits : {false, true, false}) add("a", kA), end("a", kA, commits);
  run(command::ForgetAborted{kA, /*deleted_end=*/25, 0, 1, {1}});
  apply(command::DeleteRecords{{{kA, 25}}});
  const std::int64_t producer = owner("a").id;
  const command::ReviveRecords part{"new", kA, 25, {{producer, 2, 9}, {producer, 22, 29}}};
  const command::ReviveRecords last{"new", kA, 25, {}, true, true};
  EXPECT_GT(encode_command(last).at(4), 2) << "version 0.4.0 would skip it";
  for (const auto& command : {part, part, last}) apply(command);
  apply(command::ReviveRecords{"new", kA, 25, {{producer, 10, 19}}});  // of a slow node
  test::restore(state, test::snapshot_of(state));
  EXPECT_EQ(all().range_count(), 2u);
  EXPECT_TRUE(is_aborted("a", kA, 2) && is_aborted("a", kA, 22) && !is_aborted("a", kA, 12));
  EXPECT_EQ(all().partition(kA).forgotten_end(), 0);
  EXPECT_EQ(state.place_of(kA).start_offset(), 0);

  apply(command::Adopt{"new", 5});
  apply(command::DeleteRecords{{{kA, 25}}});
  apply(last);
  EXPECT_EQ(state.place_of(kA).start_offset(), 25);
}

TEST_F(KafkaTransactions, AbortedRangesMoveOnceWithTheOffsetsThatASalvageRaises) {
  for (const bool commits : {false, true, false, true}) add("a", kA), end("a", kA, commits);
  const FoundLog found{kA, {43}, /*lost_from=*/12, /*lost_end=*/17, /*shift=*/3};
  EXPECT_EQ(all().casualties({{kA, found}}).at(0).transaction->parts.at(kA).from, 10);
  for (int i = 0; i < 2; ++i) run(command::RepairTransactions{"", {found}, true});
  for (std::int64_t at = 0; at < 50; ++at)
    EXPECT_EQ(is_aborted("a", kA, at), at < 10 || (at >= 23 && at < 33)) << at;
}

TEST(KafkaAdmission, APartitionJoinsOnlyIfItAndTheStateStayDurable) {
  using enum ErrorCode;
  constexpr FsyncFacts kWeak{.stays_always = false};
  Topic topic;
  EXPECT_EQ(admission_error(topic, {}), kNone);
  EXPECT_EQ(admission_error(topic, {.state_is_durable = false}), kConcurrentTransactions);
  EXPECT_EQ(admission_error(topic, kWeak), kPolicyViolation);
  EXPECT_EQ(admission_error(topic, {.stays_always = false, .may_wait = true}),
            kConcurrentTransactions);
  topic.wants_always = true;
  EXPECT_EQ(admission_error(topic, kWeak), kConcurrentTransactions);
  topic.has_demands = true;
  EXPECT_EQ(admission_error(topic, kWeak), kNone);
  topic.wants_always = false;
  EXPECT_EQ(admission_error(topic, kWeak), kPolicyViolation) << "its demands are about to end";
}

}  // namespace
}  // namespace sluice::kafka
