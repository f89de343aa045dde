// Entries that carry epochs and sequences which nobody had to think of.
#include "engine/client/producer.h"

#include "tests/client/fixture.h"

namespace sluice::client {
namespace {

using State = Producer::State;

class ProducerTest : public ClientTest, private Events {
 protected:
  static constexpr std::uint64_t kBegin = 0;

  void SetUp() override {
    std::string what;
    client = *Client::make({.nodes = {"a:1"}, .cluster_name = "test"}, io, *this, what);
  }
  void TearDown() override {
    in_use_ = nullptr;
    ClientTest::TearDown();
  }
  Producer make() {
    return {{.timeout_ms = 3000}, [this] { return ++drawn_ << 32; }};
  }
  void begin(Producer& producer) {
    in_use_ = &producer;
    producer.begin(*client, kBegin);
    flush();
  }
  void open(Producer& producer) {
    begin(producer);
    a.ok(a.take(), 1);
    io.run_ms(1);
    ASSERT_EQ(producer.state(), State::kOpen);
  }
  void write(Producer& producer, std::uint64_t tag) {
    producer.append(*client, tag, std::as_bytes(std::span("x", 1)));
    flush();
  }
  std::map<std::uint64_t, AppendOutcome> outcomes;

 private:
  void on_append(std::uint64_t tag, const AppendOutcome& outcome) override {
    if (in_use_ == nullptr) return;
    if (tag == kBegin) return in_use_->take_begin(outcome);
    outcomes[tag] = outcome;
    in_use_->take(outcome);
  }
  std::uint64_t drawn_ = 0;
  Producer* in_use_ = nullptr;
};

TEST_F(ProducerTest, EntriesFollowEachOtherInAnEpochThatWasBegun) {
  Producer producer = make();
  EXPECT_EQ(producer.state(), State::kIdle);
  begin(producer);
  EXPECT_EQ(producer.state(), State::kBeginning);
  const Received epoch = a.take();
  EXPECT_EQ(epoch.kind, BatchKind::kEpoch);
  a.ok(epoch, 1);
  io.run_ms(1);
  write(producer, 1);
  write(producer, 2);
  for (std::uint64_t i = 0; i < 2; ++i) {
    const Received entry = a.take();
    EXPECT_EQ(entry.producer, epoch.producer);
    EXPECT_EQ(entry.epoch, epoch.epoch);
    EXPECT_EQ(entry.first_sequence, epoch.first_sequence + i);
    a.ok(entry, 2 + i);
  }
  io.run_ms(1);
  EXPECT_EQ(producer.state(), State::kOpen);
}

TEST_F(ProducerTest, S113_AForgottenProducerBeginsAnewWhenNothingIsUnanswered) {
  Producer producer = make();
  open(producer);
  write(producer, 1);
  write(producer, 2);
  const Received first = a.take();
  a.refuse(first, Errc::kUnknownProducer);
  io.run_ms(1);
  EXPECT_EQ(producer.state(), State::kBroken);
  while (!a.appends.empty()) a.refuse(a.take(), Errc::kUnknownProducer);
  io.run_ms(10);
  ASSERT_EQ(outcomes.size(), 2u);
  ASSERT_TRUE(producer.can_begin());
  begin(producer);
  const Received epoch = a.take();
  EXPECT_EQ(epoch.kind, BatchKind::kEpoch);
  EXPECT_EQ(epoch.producer, first.producer);
  EXPECT_GT(epoch.epoch, first.epoch);
}

TEST_F(ProducerTest, NothingBeginsWhileAnOutcomeIsDue) {
  Producer producer = make();
  open(producer);
  write(producer, 1);
  const Received first = a.take();
  write(producer, 2);
  (void)a.take();
  a.refuse(first, Errc::kTooLarge);
  io.run_ms(1);
  EXPECT_EQ(producer.state(), State::kBroken);
  EXPECT_FALSE(producer.can_begin());
}

TEST_F(ProducerTest, AnEpochInDoubtIsFollowedByTheNextOne) {
  Producer producer = make();
  begin(producer);
  const Received first = a.take();
  a.hang_up();
  io.run_ms(1);
  EXPECT_EQ(producer.state(), State::kIdle);
  begin(producer);
  io.run_ms(500);
  const Received second = a.take();
  EXPECT_EQ(second.producer, first.producer);
  EXPECT_GT(second.epoch, first.epoch);
}

TEST_F(ProducerTest, S113_AnEpochLeavesANodeThatStandsStill) {
  Producer producer = make();
  begin(producer);
  (void)a.take();
  io.run_ms(1500);  // no answer, and nothing else either
  EXPECT_EQ(producer.state(), State::kIdle);
}

TEST_F(ProducerTest, AFailureIsToldAndTriedAgain) {
  a.dial = FakePeer::Dial::kRefused;
  Producer producer = make();
  begin(producer);
  io.run_ms(4000);
  EXPECT_EQ(producer.state(), State::kFailed);
  EXPECT_EQ(producer.code(), Errc::kUnreachable);
  a.dial = FakePeer::Dial::kAccepted;
  EXPECT_FALSE(producer.can_begin());  // or a loop that begins when it can would not end
  begin(producer);
  io.run_ms(1000);
  EXPECT_EQ(a.appends.size(), 1u);
}

}  // namespace
}  // namespace sluice::client
