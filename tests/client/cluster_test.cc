// S55: which cluster a client talks to.
#include "tests/client/fixture.h"

namespace sluice::client {
namespace {

using ClientCluster = ClientTest;

TEST_F(ClientCluster, S55_AListThatNamesTwoClustersIsRefusedBeforeAnythingIsSent) {
  c.cluster = "other";
  start();
  append(1, "x");
  client->status_at(2, 0, 1000);
  flush(10);
  EXPECT_EQ(events.outcome(1), "refused wrong_cluster");
  EXPECT_FALSE(events.statuses.at(2).reachable);
  EXPECT_EQ(events.statuses.at(2).code, Errc::kWrongCluster);
  append(3, "x");
  flush(10);
  EXPECT_EQ(events.outcome(3), "refused wrong_cluster");
  EXPECT_TRUE(a.appends.empty() && b.appends.empty() && c.appends.empty());
}

TEST_F(ClientCluster, S55_NodesOfAnotherClusterThanTheOneNamedAreRefused) {
  Options options;
  options.cluster_name = "mine";
  start(options);
  append(1, "x");
  client->read(2, {});
  flush(10);
  EXPECT_EQ(events.outcome(1), "refused wrong_cluster");
  EXPECT_EQ(events.reads[2].code, Errc::kWrongCluster);
  EXPECT_EQ(a.hello_names.at(0), "mine");
}

TEST_F(ClientCluster, S55_WhoNamesNoClusterTakesTheNameFromTheNodes) {
  Options options;
  options.nodes = {"a:1", "b:1", "c:1"};
  start_as_given(options);
  EXPECT_EQ(client->cluster_name(), "");
  std::size_t trims = 0;
  a.on_trim = [&](int, const wire::ClientTrim&) { ++trims; };
  append(1, "x");
  client->trim(2, GroupId(0), Index(5), 1000);
  flush(100);
  EXPECT_EQ(client->cluster_name(), "test");
  EXPECT_EQ(a.hello_names, (Strings{"", "test"}));
  EXPECT_EQ(trims, 1u);
  ASSERT_EQ(a.appends.size(), 1u);
  a.ok(a.take(), 1);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "ok 1");
}

TEST_F(ClientCluster, S55_WhoNamesNoClusterAndListsTwoChangesNone) {
  c.cluster = "other";
  Options options;
  options.nodes = {"a:1", "b:1", "c:1"};
  start_as_given(options);
  append(1, "x");
  flush(100);
  EXPECT_EQ(events.outcome(1), "refused wrong_cluster");
  EXPECT_TRUE(a.appends.empty() && b.appends.empty() && c.appends.empty());
}

TEST_F(ClientCluster, S55_WhoNamesNoClusterStaysWithTheFirstOne) {
  Options options;
  options.nodes = {"a:1"};
  start_as_given(options);
  append(1, "x");
  flush(100);
  a.ok(a.take(), 1);
  io.run_ms(1);
  a.cluster = "other";
  a.hang_up();
  io.run_ms(100);
  append(2, "x");
  flush(100);
  EXPECT_EQ(events.outcome(2), "refused wrong_cluster");
  EXPECT_TRUE(a.appends.empty());
}

TEST_F(ClientCluster, WhyANodeClosedAConnectionIsKept) {
  start();
  append(1, "x");
  flush();
  EXPECT_EQ(client->last_refusal(), "");
  flatbuffers::FlatBufferBuilder envelope;
  const auto text = envelope.CreateString("read\nfaster");
  envelope.Finish(
      wire::CreateClosing(envelope, static_cast<std::uint16_t>(Errc::kOverloaded), text));
  a.send_frame(a.take().socket, FrameKind::kClosing, envelope);
  io.run_ms(1);
  EXPECT_EQ(client->last_refusal(), "a:1: read faster");
  EXPECT_EQ(events.outcome(1), "unknown connection_lost");
}

TEST_F(ClientCluster, AnAppendThatAStoppingNodeDidNotTakeGoesToAnother) {
  start({.nodes = {"a:1", "b:1"}, .cluster_name = "test"});
  append(1, "x");
  flush();
  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(wire::CreateClosing(envelope, static_cast<std::uint16_t>(Errc::kShuttingDown)));
  a.send_frame(a.take().socket, FrameKind::kClosing, envelope);
  io.run_ms(10);
  ASSERT_EQ(events.outcome(1), "none");
  b.ok(b.take(), 1);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(1), "ok 1");
}

TEST_F(ClientCluster, S55_TheNodesOwnRefusalIsTheSame) {
  for (FakeNode* node : {&a, &b, &c}) node->hello_code = Errc::kWrongCluster;
  start();
  append(1, "x");
  flush(10);
  EXPECT_EQ(events.outcome(1), "refused wrong_cluster");
}

TEST_F(ClientCluster, S55_AForeignNodeThatTurnsUpLaterIsNotUsed) {
  c.dial = FakePeer::Dial::kRefused;
  c.cluster = "other";
  start();
  append(1, "x");
  flush();
  a.ok(a.take(), 1);
  io.run_ms(1);
  c.dial = FakePeer::Dial::kAccepted;
  io.run_ms(600);
  client->status_at(2, 2, 1000);
  append(3, "x", {.node = NodeId(1)});
  flush(1500);
  EXPECT_FALSE(events.statuses.at(2).reachable);
  a.ok(a.take(), 2);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(3), "ok 2") << "the cluster goes on";
  EXPECT_TRUE(c.appends.empty());
}

TEST_F(ClientCluster, S65_AStrangerIsRefusedAndTheNextDialJudgesAnew) {
  start();
  settle_on_a();
  c.cluster = "other";
  c.hang_up();
  io.run_ms(100);
  append(2, "x", {.node = NodeId(3)});
  flush(100);
  client->status_at(3, 2, 1000);
  flush(1000);
  EXPECT_EQ(events.outcome(2), "refused wrong_cluster");
  EXPECT_EQ(events.statuses.at(3).code, Errc::kWrongCluster);
  EXPECT_TRUE(c.appends.empty());

  c.cluster = "test";
  io.run_ms(1000);
  append(4, "x", {.node = NodeId(3)});
  flush(100);
  ASSERT_EQ(c.appends.size(), 1u) << "the address is node 3 again";
  c.ok(c.take(), 1);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(4), "ok 1");
}

TEST_F(ClientCluster, S65_AClientWithOneAddressWaitsForTheNewVerdict) {
  Options options;
  options.nodes = {"a:1"};
  start(options);
  settle_on_a();
  a.cluster = "other";
  a.hang_up();
  io.run_ms(100);
  append(2, "x");
  flush(100);
  EXPECT_EQ(events.outcome(2), "refused wrong_cluster");

  a.cluster = "test";
  io.run_ms(1000);
  append(3, "x");
  flush(100);
  ASSERT_EQ(a.appends.size(), 1u);
  a.ok(a.take(), 2);
  io.run_ms(1);
  EXPECT_EQ(events.outcome(3), "ok 2");
}

TEST_F(ClientCluster, S65_AStrangerThatAnswersLateDoesNotCondemnTheList) {
  c.cluster = "other";
  io.stalled = &c;
  start();
  append(1, "x", {.timeout_ms = 100});
  flush(500);
  EXPECT_EQ(events.outcome(1), "refused unreachable");
  io.stalled = nullptr;
  io.run_ms(100);
  append(2, "x");
  flush(10);
  EXPECT_EQ(a.appends.size(), 1u);
  EXPECT_TRUE(c.appends.empty());
}

TEST_F(ClientCluster, TheFirstRequestsWaitForAllHellosButNotForLong) {
  c.greets = false;
  start();
  append(1, "x");
  flush(290);
  EXPECT_TRUE(a.appends.empty());
  io.run_ms(30);
  EXPECT_EQ(a.appends.size(), 1u);
}

TEST_F(ClientCluster, AHelloThatMakesNoSenseIsNoNode) {
  a.shards = 0;
  start();
  append(1, "x");
  flush(50);
  EXPECT_TRUE(a.appends.empty());
  EXPECT_EQ(b.appends.size(), 1u);
}

TEST_F(ClientCluster, ANodeThatAnswersAtAnotherAddressThanBeforeIsFoundThere) {
  start();
  append(1, "x", {.node = NodeId(2)});
  flush();
  b.ok(b.take(), 1);
  io.run_ms(1);
  // Nodes 2 and 3 swap their addresses.
  b.hang_up();
  c.hang_up();
  std::swap(b.id, c.id);
  io.run_ms(100);
  append(2, "x");
  append(3, "x", {.node = NodeId(3)});
  append(4, "x", {.node = NodeId(2)});
  flush(100);
  append(5, "x", {.node = NodeId(2)});
  flush(100);
  EXPECT_FALSE(c.appends.empty());
}

TEST_F(ClientTest, S63_AnAddressThatDoesNotResolveLeavesTheOthersInUse) {
  std::string what;
  auto made = Client::make({.nodes = {"gone:1", "a:1", "lost:1"}, .cluster_name = "test"}, io,
                           events, what);
  ASSERT_TRUE(made.has_value()) << what;
  EXPECT_EQ(what, "cannot resolve 'gone:1', 'lost:1': HOST:PORT is wanted");
  client = std::move(*made);
  append(1, "x");
  flush(400);
  a.ok(a.take(), 1);
  client->status_at(2, 0, 1000);
  flush(1100);
  EXPECT_EQ(events.outcome(1), "ok 1");
  EXPECT_EQ(events.statuses[2].code, Errc::kUnreachable);
  EXPECT_EQ(events.statuses[2].address, "gone:1");
}

TEST_F(ClientTest, S63_AListInWhichNothingResolvesIsAnError) {
  std::string what;
  EXPECT_FALSE(Client::make({.nodes = {"gone:1"}, .cluster_name = ""}, io, events, what));
  EXPECT_EQ(what, "cannot resolve 'gone:1': HOST:PORT is wanted");
}

}  // namespace
}  // namespace sluice::client
