// KIP-890 in the state: each transaction has its own epoch.
#include <gtest/gtest.h>

#include <string>

#include "tests/kafka/snapshot_bytes.h"
#include "tests/kafka/transaction_fixture.h"

namespace sluice::kafka::epochs {
namespace {

using enum ErrorCode;

class KafkaProducerEpochs : public test::KafkaTransactions {
 protected:
  KafkaProducerEpochs() {
    upgrade();
    init("a");
  }

  ErrorCode join(ProducerName producer) {
    return run(command::JoinTransaction{"a", producer, {{kA, 0}}});
  }
  Verdict end_epoch(ProducerName producer, bool commits) {
    return apply(command::Transact{command::EndTransaction{kNow, "a", producer, commits, true}});
  }
  void mark() {
    const Transaction& running = all().running().at("a");
    run(command::Marked{
        kA, running.producer_id, running.number, {all().partition(kA).marked.offset + 10}});
  }
  void time_out() { run(command::TimeOut{"a", all().running().at("a").number}); }
  void use_all_epochs() {
    while (owner("a").epoch < Transactions::kRetiredEpoch - 1) end_epoch(owner("a"), false);
  }
  static ProducerName producer_of(Verdict verdict) {
    EXPECT_EQ(verdict.error, kNone);
    return {verdict.producer_id, verdict.producer_epoch};
  }
};

TEST_F(KafkaProducerEpochs, TheirCommandsHaveFormat3) {
  const std::string end =
      encode_command(command::Transact{command::EndTransaction{kNow, "a", {2, 3}, true, true}});
  EXPECT_EQ(end, std::string("SLKC\3\20\3\0\0\0\0\0\0\0\1\2a\0\0\0\0\0\0\0\2\0\3\1\1", 29));
  std::string bytes = encode_command(command::Transact{command::JoinTransaction{"a", {2, 3}}});
  EXPECT_EQ(bytes, std::string("SLKC\3\20\11\2a\0\0\0\0\0\0\0\2\0\3\1\0", 21));
  bytes[4] = 2;
  EXPECT_FALSE(decode_command(bytes)) << "version 0.4.0 skips it";
}

TEST_F(KafkaProducerEpochs, ARepeatedEndGetsTheSameEpochAndALateOneEndsNothing) {
  const ProducerName first = owner("a");
  join(first);
  const ProducerName second = producer_of(end_epoch(first, true));
  EXPECT_EQ(second, (ProducerName{first.id, 1}));
  EXPECT_EQ(producer_of(end_epoch(first, true)), second);
  EXPECT_EQ(join(second), kConcurrentTransactions);
  mark();
  test::restore(state, test::snapshot_of(state));
  EXPECT_EQ(producer_of(end_epoch(first, true)), second);
  EXPECT_EQ(run(command::EndTransaction{kNow, "a", first, true}), kNone);
  EXPECT_EQ(end_epoch(first, false).error, kInvalidTxnState);
  EXPECT_EQ(end_epoch(second, true).error, kInvalidTxnState);
  EXPECT_EQ(join(first), kProducerFenced);
  EXPECT_EQ(join(second), kNone);
  EXPECT_EQ(end_epoch(first, true).error, kProducerFenced);
  EXPECT_EQ(all().running().at("a").decision, Decision::kNone);
}

TEST_F(KafkaProducerEpochs, AnAbortWithoutATransactionRefusesItsLateBatch) {
  const ProducerName first = owner("a");
  EXPECT_EQ(end_epoch(first, true).error, kInvalidTxnState);
  EXPECT_EQ(producer_of(end_epoch(first, false)).epoch, 1);
  EXPECT_EQ(join(first), kProducerFenced);
}

TEST_F(KafkaProducerEpochs, TheLastOneEndsWithANewProducerId) {
  use_all_epochs();
  const ProducerName last = owner("a");
  join(last);
  const ProducerName next = producer_of(end_epoch(last, false));
  EXPECT_TRUE(next.id > last.id && next.epoch == 0);
  test::restore(state, test::snapshot_of(state));
  mark();
  EXPECT_TRUE(all().partition(kA).aborted.covers(last.id, 0));
  EXPECT_EQ(producer_of(end_epoch(last, false)), next);
  EXPECT_EQ(join(last), kProducerFenced);
  EXPECT_EQ(join(next), kNone);
}

TEST_F(KafkaProducerEpochs, AProducerGoesOnAfterATimeOutAlsoInItsLastEpoch) {
  for (int round = 0; round < 2; ++round) {
    const ProducerName slow = owner("a");
    join(slow), time_out(), mark();
    EXPECT_EQ(join(slow), kTransactionAbortable);
    EXPECT_EQ(end_epoch(slow, true).error, kTransactionAbortable);
    EXPECT_EQ(run(command::EndTransaction{kNow, "a", slow, true}), kProducerFenced);
    const ProducerName next = producer_of(end_epoch(slow, false));
    EXPECT_EQ(producer_of(apply(command::Transact{command::InitTransactions{kNow, "a", slow, 1}})),
              next);
    EXPECT_EQ(all().check_owner("a", next), kNone);
    use_all_epochs();
  }
}

TEST_F(KafkaProducerEpochs, OffsetsThatATimeOutOvertakesDoNotEndTheProducer) {
  const ProducerName slow = owner("a");
  const command::AddOffsets offsets{kNow, "a", slow, "g", {{kB, 1}}};
  join(slow), time_out();
  EXPECT_EQ(run(offsets), kIllegalGeneration);
  EXPECT_TRUE(all().pending_logs("g").empty());
  mark(), init("a");
  EXPECT_EQ(run(offsets), kProducerFenced);
}

TEST_F(KafkaProducerEpochs, ANewProducerOrARestoreStillFences) {
  for (const bool restores : {false, true}) {
    const ProducerName slow = owner("a");
    join(slow), time_out(), mark();
    restores ? run(command::RepairTransactions{"new", {}, true}) : init("a");
    EXPECT_EQ(end_epoch(slow, false).error, kProducerFenced);
    EXPECT_EQ(init("a", slow), kProducerFenced);
  }
}

TEST_F(KafkaProducerEpochs, ANodeWithAnOldStateAddsNoTopicThatHasBecomeWeak) {
  const command::JoinTransaction under_weak_policy{"a", owner("a"), {{kA, 0}}, true};
  EXPECT_EQ(run(under_weak_policy), kPolicyViolation);
  apply(command::ConfigureTopic{"t", {1}, false, {{"flush.messages", "1"}}});
  apply(command::NoteDemands{"t", {1}, true});
  EXPECT_EQ(run(under_weak_policy), kNone);
}

}  // namespace
}  // namespace sluice::kafka::epochs
