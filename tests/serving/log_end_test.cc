// engine/serving/log_end: the end of a log is told by a leader that is still one.
#include "engine/serving/log_end.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "tests/serving/fixture.h"
#include "tests/serving/lone_cluster.h"

namespace sluice::serving::log_end_test {
namespace {

constexpr ProducerId kWriter(7);

class LogEndTest : public ServingTest {
 protected:
  void SetUp() override {
    node_.lead();
    ends_.emplace(node_.io(), node_.groups(), cluster_, waiting_, events());
  }

  void ask(std::uint64_t request_id, ProducerId producer = {}) {
    flatbuffers::FlatBufferBuilder envelope;
    envelope.Finish(wire::CreateClientEnd(envelope, request_id, 0, producer.value(), false));
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    EXPECT_EQ(ends_->on_frame(client_.session, {FrameKind::kClientEnd, bytes, {}, 0}), Taken::kYes);
  }
  /// What the shard does for a group that changed.
  void visit() {
    waiting().ask_read_index(node_.group().raft);
    ends_->on_read_index(node_.group());
  }
  struct Reply {
    Errc code = Errc::kOk;
    Index commit_index, data_index, producer_index;
    bool producer_known = false;
    Sequence next_sequence;
  };
  /// Those that were staged since the last call.
  std::vector<Reply> replies() {
    const std::vector<std::uint64_t> words = take_sent(client_);
    auto bytes = std::as_bytes(std::span(words));
    std::vector<Reply> all;
    while (!bytes.empty()) {
      const auto frame = parse_frame(bytes, bytes.size());
      if (!frame) {
        ADD_FAILURE() << "a reply that makes no sense";
        break;
      }
      const auto reply = envelope_as<wire::ClientEndReply>(*frame);
      EXPECT_TRUE(reply);
      const wire::ClientEndReply& r = **reply;
      all.push_back({static_cast<Errc>(r.code()), Index(r.commit_index()), Index(r.data_index()),
                     Index(r.producer_index()), r.producer_known(), Sequence(r.next_sequence())});
      bytes = bytes.subspan(frame->size_bytes);
    }
    return all;
  }

  Waiting& waiting() { return waiting_.of(node_.group()); }

  LoneCluster cluster_;
  Client& client_ = add_client();
  std::optional<LogEndRequests> ends_;
};

TEST_F(LogEndTest, IsAnsweredWhenAllThatTheLeaderHeldIsCommitted) {
  ASSERT_EQ(node_.propose(100, kWriter, Sequence(5)).answer, group::Proposed::Answer::kPlaced);
  const Index data = node_.group().index.last_index();
  ask(1, kWriter);
  visit();
  EXPECT_TRUE(replies().empty()) << "the writer's entry may commit or not";
  // What comes later is not waited for.
  node_.commit_all();
  ASSERT_EQ(node_.propose(100, kWriter, Sequence(6)).answer, group::Proposed::Answer::kPlaced);
  visit();
  const auto all = replies();
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].code, Errc::kOk);
  EXPECT_EQ(all[0].data_index, data);
  EXPECT_EQ(all[0].commit_index, data);
  EXPECT_TRUE(all[0].producer_known);
  EXPECT_EQ(all[0].next_sequence, Sequence(6));
  EXPECT_EQ(all[0].producer_index, data);
}

TEST_F(LogEndTest, TakesNoEntryHoweverManyAsk) {
  const Index before = node_.group().index.last_index();
  for (std::uint64_t id = 1; id <= 100; ++id) ask(id);
  visit();
  EXPECT_EQ(replies().size(), 100u);
  EXPECT_EQ(node_.group().index.last_index(), before);
}

TEST_F(LogEndTest, ALeaderThatIsNoneAnyMoreSaysSo) {
  ask(1);
  raft::Raft& raft = node_.group().raft;
  raft.step(NodeId(1), raft::VoteRequest{.term = raft.term() + 5});
  ends_->on_stepped_down(node_.group());
  const auto all = replies();
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].code, Errc::kNotLeader);
  EXPECT_TRUE(waiting().ends.empty());
}

// A follower with waiters asks for each commit at once, which doubles the frames of a quiet link.
TEST_F(LogEndTest, AnAnsweredQuestionDoesNotCountAsAWaiterAgain) {
  GroupsWith<&Waiting::ends, &Waiting::ends_listed> asked(node_.groups(), waiting_);
  asked.add(node_.group());
  node_.group().has_waiters = false;
  asked.for_each([](group::Group&) { ADD_FAILURE() << "nobody waits"; });
  EXPECT_FALSE(node_.group().has_waiters);
  EXPECT_FALSE(waiting().ends_listed);
}

TEST_F(LogEndTest, AQuestionOfAnotherTermIsNotAnsweredByItsLeader) {
  ask(1);
  waiting().ends.front().term = node_.group().raft.term().next();
  visit();
  const auto all = replies();
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].code, Errc::kNotLeader);
}

}  // namespace
}  // namespace sluice::serving::log_end_test
