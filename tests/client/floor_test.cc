// Nodes that do not have all features of 0.5.0 active.
#include "tests/client/fixture.h"

namespace sluice::client {
namespace {

class ClientFloor : public ClientTest {
 protected:
  ClientFloor() {
    for (FakeNode* node : {&a, &b, &c}) {
      node->active_features = kFloor >> 1;
      node->on_append = [node](const Received& batch) { node->ok(batch, 1); };
      node->on_members = [node](int socket, const wire::ClientMembers& request) {
        node->reply_members(socket, request, Errc::kOk);
      };
    }
    start();
  }
};

TEST_F(ClientFloor, S105_NothingIsSentAndTheCallerHearsTheUpgradeStep) {
  append(1, "plain", {.timeout_ms = 200});
  append(2, "a", {.producer = ProducerId(7), .sequence = Sequence(1), .timeout_ms = 200});
  append(3, "b", {.producer = ProducerId(7), .sequence = Sequence(2), .timeout_ms = 5000});
  client->begin_epoch(4, {.producer = ProducerId(8), .epoch = ProducerEpoch(1), .timeout_ms = 200});
  client->read(5, {.timeout_ms = 200});
  client->members(6, {.change = MembersOptions::Change::kAddGroups, .timeout_ms = 200});
  client->members(7, {.timeout_ms = 200, .name = "orders"});
  flush(300);
  for (const std::uint64_t tag : {1u, 2u, 3u, 4u})
    EXPECT_EQ(events.outcome(tag), "refused version_inactive") << tag;
  EXPECT_EQ(events.reads.at(5).code, Errc::kVersionInactive);
  EXPECT_EQ(events.members.at(6).code, Errc::kVersionInactive);
  EXPECT_EQ(events.members.at(7).code, Errc::kVersionInactive);
  EXPECT_TRUE(client->last_refusal().ends_with("upgrade to 0.5.0 and run 'sluice upgrade'"));
  EXPECT_EQ(a.append_frames + b.append_frames + c.append_frames, 0u);
}

TEST_F(ClientFloor, AnOperatorCanLookAndUpgrade) {
  int statuses = 0;
  a.on_status = [&](int, ShardId, const wire::ClientStatus&) { ++statuses; };
  client->status(1, a.id, 200);
  client->figures(2, a.id, 200);
  client->placement(3, a.id, 200);
  client->members(4, {});
  client->members(5, {.change = MembersOptions::Change::kUpgrade});
  flush(10);
  EXPECT_EQ(statuses, 3);
  EXPECT_EQ(events.members.at(4).code, Errc::kOk);
  EXPECT_EQ(events.members.at(5).code, Errc::kOk);
}

TEST_F(ClientFloor, RequestsLeaveWhenOneNodeSaysThatItsFeaturesAreActive) {
  append(1, "a");
  client->members(2, {.name = "orders"});
  flush(200);
  c.active_features = kFloor;
  c.greet(c.hello_sockets.back());
  flush(200);
  EXPECT_EQ(events.outcome(1), "ok 1");
  EXPECT_EQ(events.members.at(2).code, Errc::kOk);
  EXPECT_EQ(a.append_frames + b.append_frames, 0u);
}

// The nodes lose power, and activate the features after their start. The old connections stay open.
TEST_F(ClientFloor, S42_AHalfOpenConnectionHoldsNoEntryBackForever) {
  append(1, "a", {.timeout_ms = 3000});
  flush(200);
  a.active_features = b.active_features = c.active_features = kFloor;
  flush(1200);
  EXPECT_EQ(events.outcome(1), "ok 1");
  EXPECT_EQ(client->last_refusal(), "");
}

TEST_F(ClientFloor, TheCallerHearsWhyAlsoWhileTheClientDialsAgain) {
  constexpr std::uint32_t kEntries = 300;
  for (std::uint32_t tag = 1; tag <= kEntries; ++tag)
    append(tag, "a", {.timeout_ms = 100 + 10 * tag});
  flush(3200);
  for (std::uint32_t tag = 1; tag <= kEntries; ++tag)
    ASSERT_EQ(events.outcome(tag), "refused version_inactive") << tag;
  EXPECT_GT(a.hellos, 1u);
  EXPECT_LE(a.hellos, 5u) << "one dial a second at most";
}

}  // namespace
}  // namespace sluice::client
