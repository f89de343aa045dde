// Nodes that are no members any more, but still answer.
#include <cstdint>
#include <string>
#include <vector>

#include "tests/client/fixture.h"

namespace sluice::client {
namespace {

/// At revision 1, all three are members, and a fourth that never answers.
class ClientRemoved : public ClientTest {
 protected:
  ClientRemoved() {
    io.add_peer("d:1", d);
    d.dial = FakePeer::Dial::kRefused;
    for (FakeNode* node : {&a, &b, &c}) {
      node->identity = 7;
      node->members_revision = 1;
      node->members = {{1, "a:1"}, {2, "b:1"}, {3, "c:1"}, {4, "d:1"}};
      node->on_members = [node](int socket, const wire::ClientMembers& request) {
        tell_members(*node, socket, request);
      };
    }
  }

  static void forget(FakeNode& node, std::uint32_t removed) {
    node.members.erase(removed);
    ++node.members_revision;
    if (!node.hello_sockets.empty()) node.greet(node.hello_sockets.back());
  }

  static void tell_members(FakeNode& node, int socket, const wire::ClientMembers& request) {
    flatbuffers::FlatBufferBuilder inner;
    const auto none = inner.CreateVector(std::vector<flatbuffers::Offset<wire::Member>>{});
    wire::CatalogueBuilder catalogue(inner);
    catalogue.add_members(none);
    catalogue.add_revision(node.members_revision);
    inner.Finish(catalogue.Finish());
    flatbuffers::FlatBufferBuilder envelope;
    const auto bytes = envelope.CreateVector(inner.GetBufferPointer(), inner.GetSize());
    wire::ClientMembersReplyBuilder reply(envelope);
    reply.add_request_id(request.request_id());
    reply.add_catalogue(bytes);
    envelope.Finish(reply.Finish());
    node.send_frame(socket, FrameKind::kClientMembersReply, envelope);
  }

  FakeNode d{io, 4};
};

TEST_F(ClientRemoved, NodesThatMissedTheirRemovalGetNoAppendEvenIfTheMembersAreDown) {
  forget(c, 1);
  forget(c, 2);
  start();
  append(1, "first");
  flush();
  c.ok(c.take(), 1);
  io.run_ms(1);
  c.dial = FakePeer::Dial::kRefused;
  c.hang_up();
  io.run_ms(1);
  append(2, "second", {.timeout_ms = 1000});
  flush(2000);
  EXPECT_EQ(events.outcome(2), "refused unreachable");
  EXPECT_TRUE(a.appends.empty() && b.appends.empty());
}

TEST_F(ClientRemoved, ALaneThatIsNeverIdleLeavesSuchALeader) {
  start();
  settle_on_a();
  produce(2);
  flush();
  for (FakeNode* node : {&b, &c}) forget(*node, 1);
  io.run_ms(1);
  produce(3);
  flush();
  a.ok(a.take(), 2);
  io.run_ms(1);
  EXPECT_TRUE(a.appends.empty());
  EXPECT_EQ(sequences_of(b.appends), Strings{"p3"});
}

TEST_F(ClientRemoved, SoDoesOneWithABacklog) {
  start({.nodes = {}, .cluster_name = {}, .batch_bytes_max = 64u << 10});
  settle_on_a();
  io.sends_stall = true;
  for (std::uint64_t tag = 10; tag < 210; ++tag) append(tag, std::string(60'000, 'x'));
  flush();
  for (FakeNode* node : {&b, &c}) forget(*node, 1);
  io.run_ms(1);
  io.sends_stall = false;
  std::uint64_t index = 1;
  a.on_append = [&](const Received& batch) { a.ok(batch, ++index); };
  io.run_ms(10);
  EXPECT_LT(index, 100u) << "only the 4 MiB that were on their way";
  EXPECT_FALSE(b.appends.empty());
}

TEST_F(ClientRemoved, ANodeThatHasGoneOnAloneTakesNoClientFromTheMajority) {
  for (const std::uint32_t other : {1u, 2u, 4u}) forget(c, other);
  start();
  settle_on_a();
}

TEST_F(ClientRemoved, ItsHintAtAnotherSuchNodeIsNotFollowed) {
  start();
  append(1, "entry");
  flush();
  forget(c, 1);
  forget(c, 2);
  io.run_ms(1);
  a.refuse(a.take(), Errc::kNotLeader, 2);
  io.run_ms(100);
  EXPECT_TRUE(b.appends.empty());
  EXPECT_EQ(sequences_of(c.appends), Strings{"entry"});
}

TEST_F(ClientRemoved, ALeaderThatAMemberNamesGetsAppends) {
  for (FakeNode* node : {&b, &c}) forget(*node, 1);
  start();
  append(1, "entry");
  flush();
  b.refuse(b.take(), Errc::kNotLeader, 1);
  io.run_ms(1);
  a.ok(a.take(), 1);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "ok 1");
}

TEST_F(ClientRemoved, AReaderWithOnlyItsAddressFindsTheMembers) {
  for (FakeNode* node : {&a, &b, &c}) {
    forget(*node, 1);
    node->on_read = [node](int socket, const wire::ClientRead& read) {
      node->reply_read(socket, read.request_id(), Errc::kOk, 0, 1);
    };
  }
  start({.nodes = {"a:1"}});
  for (std::uint64_t tag = 1; tag <= 2; ++tag) {
    client->read(tag, {.group = GroupId(0), .from = Index(1)});
    io.run_ms(10);
  }
  EXPECT_GE(events.reads.at(2).node, 2u);
}

TEST_F(ClientRemoved, TheNewestMembersCountAndNotTheFirstAnswer) {
  c.members_revision = 2;
  start();
  client->members(1, {});
  io.run_ms(10);
  EXPECT_EQ(events.members.at(1).revision, 2u);
  c.dial = FakePeer::Dial::kRefused;
  c.hang_up();
  client->members(2, {});
  io.run_ms(1000);
  EXPECT_EQ(events.members.at(2).revision, 1u) << "no node can tell better ones";
}

}  // namespace
}  // namespace sluice::client
