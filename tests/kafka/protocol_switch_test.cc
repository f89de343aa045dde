// Single steps of a group that changes its protocol. switch_simulation.cc has the races.
#include <gtest/gtest.h>

#include <cstddef>
#include <deque>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tests/kafka/consumer_bytes.h"
#include "tests/kafka/consumer_group_fixture.h"
#include "tests/kafka/snapshot_bytes.h"
#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {
namespace {

class KafkaProtocolSwitch : public KafkaConsumerGroup {
 protected:
  using Joined = JoinGroupResponse;
  using Numbers = std::set<std::int32_t>;

  static JoinGroupRequest classic(std::string id = "", const Numbers& owned = {},
                                  std::optional<std::string> instance = {}) {
    return {"g", 10'000, 20'000, id, instance, "consumer", {{"p", test::subscription("t", owned)}}};
  }
  const Joined& enter(JoinGroupRequest request, bool asks_for_id = false) {
    Joined& slot = joins_.emplace_back(Joined{.error_code = kRequestTimedOut});
    coordinator->join(std::move(request), {"c", "h", asks_for_id}, may_read,
                      [&slot](const auto& response) { slot = response; });
    wait(Membership::kFirstDelayMs);
    return slot;
  }
  /// Returns the numbers of the member's partitions, or the error.
  std::string sync(const Joined& member, std::vector<SyncGroupRequest::Assignment> shares = {}) {
    SyncGroupResponse synced{.error_code = kRequestTimedOut};
    coordinator->sync({"g", member.generation_id, member.member_id, {}, {}, {}, std::move(shares)},
                      [&](const auto& response) { synced = response; });
    wait(0);
    if (synced.error_code != kNone) return "error " + std::to_string(int(synced.error_code));
    std::string all;
    for (const auto& [topic, number] : assigned_partitions(synced.assignment))
      all += std::to_string(number);
    return all;
  }
  Joined only_member(std::optional<std::string> instance = {}) {
    const Joined member = enter(classic("", {}, std::move(instance)));
    EXPECT_EQ(sync(member, {{member.member_id, test::assignment("t", {0, 1})}}), "01");
    return member;
  }
  ErrorCode hear(const Joined& member, std::optional<std::string> instance = {}) {
    return coordinator->heartbeat({"g", member.generation_id, member.member_id, instance})
        .error_code;
  }

 private:
  std::deque<Joined> joins_;

 protected:
  /// Its last answers need `joins_`.
  void TearDown() override { coordinator.reset(); }
};

TEST_F(KafkaProtocolSwitch, ACooperativeMemberHandsOverAPartitionAndTheGroupReturns) {
  const Joined old = only_member();
  EXPECT_EQ(text(send(join("new"))), "3");
  EXPECT_EQ(listed(), "g consumer Reconciling");
  EXPECT_EQ(describe().members.at(0).member_type, 0);
  test::restore(state, test::snapshot_of(state));
  fail_over();
  wait(0);
  EXPECT_EQ(hear(old), kRebalanceInProgress);
  const Joined revoking = enter(classic(old.member_id, {0, 1}));
  EXPECT_EQ(revoking.generation_id, old.generation_id);
  EXPECT_EQ(revoking.leader + revoking.protocol_name, "p");
  EXPECT_EQ(sync(revoking), "0");
  EXPECT_EQ(text(beat("new", 3)), "4");
  EXPECT_EQ(commit(old.member_id, old.generation_id, 1), kNone);
  const Joined done = enter(classic(old.member_id, {0}));
  EXPECT_EQ(sync(done), "0");
  EXPECT_EQ(commit(old.member_id, old.generation_id, 1), kIllegalGeneration);
  EXPECT_EQ(hear(old), kIllegalGeneration);
  EXPECT_EQ(hear(done), kNone);
  EXPECT_EQ(text(beat("new", 4)), "4 t1");
  EXPECT_EQ(beat(old.member_id, 4).error_code, kUnknownMemberId);
  EXPECT_EQ(enter(classic("new")).error_code, kUnknownMemberId);

  EXPECT_EQ(beat("new", ConsumerGroup::kLeaves).error_code, kNone);
  EXPECT_EQ(hear(done), kRebalanceInProgress);
  const Joined last = enter(classic(old.member_id, {0}));
  fail_over();
  EXPECT_EQ(listed(), "g classic PreparingRebalance");
  EXPECT_EQ(commit(last.member_id, last.generation_id), kNone);
  const Joined leader = enter(classic(old.member_id, {0}));
  EXPECT_EQ(leader.leader, old.member_id);
  EXPECT_EQ(leader.generation_id, last.generation_id + 1);
}

TEST_F(KafkaProtocolSwitch, AConversionWithAnUnknownOutcomeIsRepeated) {
  const Joined old = only_member();
  const Response& first = post(join("new"));
  time_out();
  EXPECT_EQ(first.error_code, kCoordinatorNotAvailable);
  wait(1000);
  EXPECT_EQ(listed(), "g consumer Reconciling");
  EXPECT_EQ(hear(old), kRebalanceInProgress);
}

TEST_F(KafkaProtocolSwitch, AMemberThatHasLeftIsNotConverted) {
  const Joined first = only_member();
  const Joined& second = enter(classic());
  const Joined leader = enter(classic(first.member_id));
  EXPECT_EQ(sync(leader, {{first.member_id, test::assignment("t", {0})},
                          {second.member_id, test::assignment("t", {1})}}),
            "0");
  coordinator->leave({"g", second.member_id}, may_read, [](const auto&) {});
  EXPECT_EQ(text(send(join("new"))), "4 t1");

  LeaveGroupResponse left{.error_code = kRequestTimedOut};
  coordinator->leave({"g", first.member_id}, may_read, [&](const auto& got) { left = got; });
  wait(0);
  EXPECT_EQ(left.error_code, kNone);
  EXPECT_EQ(text(beat("new", 4)), "5 t0 t1");
}

TEST_F(KafkaProtocolSwitch, AStaticMemberKeepsItsPartitionsInBothDirections) {
  const Joined old = only_member("i");
  const Response first = send(join("new", {"t"}, "i"));
  EXPECT_EQ(text(first), "2 t0 t1");
  EXPECT_EQ(hear(old, "i"), kFencedInstanceId);
  EXPECT_EQ(enter(classic(old.member_id, {}, "i")).error_code, kFencedInstanceId);
  EXPECT_EQ(send({"g", "new", StoredMember::kAway, "i"}).error_code, kNone);
  const Joined back = enter(classic("", {}, "i"));
  EXPECT_EQ(back.generation_id, 2);
  EXPECT_EQ(assigned_partitions(state.find_group("g")->generation.members.at(0).assignment),
            (PartitionSet{{"t", 0}, {"t", 1}}));
}

TEST_F(KafkaProtocolSwitch, AClassicMemberThatOnlySendsHeartbeatsIsRemoved) {
  const Joined lazy = only_member();
  EXPECT_EQ(text(send(join("new"))), "3");
  for (int i = 0; i < 4; ++i, wait(5000)) EXPECT_EQ(hear(lazy), kRebalanceInProgress);
  EXPECT_EQ(hear(lazy), kUnknownMemberId);
  EXPECT_EQ(enter(classic(lazy.member_id, {0, 1})).error_code, kUnknownMemberId);
  EXPECT_EQ(text(beat("new", 3)), "4 t0 t1");

  const Joined invited = enter(classic(), /*asks_for_id=*/true);
  EXPECT_EQ(invited.error_code, kMemberIdRequired);
  const Joined never_syncs = enter(classic(invited.member_id), true);
  for (int i = 0; i < 4; ++i, wait(5000)) EXPECT_EQ(hear(never_syncs), kNone);
  EXPECT_EQ(hear(never_syncs), kUnknownMemberId);
}

TEST_F(KafkaProtocolSwitch, AfterARestoreAClassicJoinEndsNoGuardOfTheNewProtocol) {
  EXPECT_EQ(beat("a", 5).error_code, kUnknownMemberId);
  EXPECT_EQ(text(send(join("a"))), "1 t0 t1");
  EXPECT_EQ(enter(classic()).error_code, kNone);
  EXPECT_EQ(commit("a", 1), kStaleMemberEpoch);
  EXPECT_EQ(fetch("a", 1).error_code, kNone);
  EXPECT_EQ(commit("a", 1), kNone);
}

TEST_F(KafkaProtocolSwitch, OnlyPlainConsumersMixWithTheNewProtocol) {
  const Joined streams = enter(classic());
  const std::string with_data =
      test::big_endian(0, 2) + test::partition_list("t", {0}) + test::big_endian(5, 4) + "tasks";
  EXPECT_EQ(sync(streams, {{streams.member_id, with_data}}), "0");
  EXPECT_EQ(send(join("new")).error_code, kGroupIdNotFound);
  EXPECT_EQ(hear(streams), kNone);
  wait(10'000);

  EXPECT_EQ(send(join("new")).error_code, kNone);
  EXPECT_EQ(enter(classic()).error_code, kNone);
  JoinGroupRequest connect = classic(), other = classic(), none = classic();
  connect.protocol_type = "connect";
  other.protocols[0].name = "other";
  none.protocols.clear();
  for (const JoinGroupRequest& request : {connect, other, none})
    EXPECT_EQ(enter(request).error_code, kInconsistentGroupProtocol);
  EXPECT_EQ(enter(classic("stranger")).error_code, kUnknownMemberId);
}

TEST(KafkaGroupConversion, AHugeSubscriptionLeavesTheSnapshotReadable) {
  State state{GroupId(1)};
  const auto apply = [&](const Command& change) {
    const std::string bytes = encode_command(change);
    return state.apply({.term = Term(1), .data = std::as_bytes(std::span(bytes))}).error;
  };
  std::vector<std::string> topics;
  for (std::size_t i = 0; i < Codec::kElementsMax; ++i) topics.push_back(std::to_string(i));
  Generation generation{1, "consumer", "p", "m"};
  generation.members.push_back({.id = "m"});
  generation.members.back().protocols.push_back({"p", subscription_bytes(topics)});
  EXPECT_EQ(apply(command::StoreGeneration{Term(1), "g", generation}), ErrorCode::kNone);
  EXPECT_EQ(apply(command::SwitchProtocol{Term(1), "g", false, {"m"}}), ErrorCode::kNone);

  State copy{GroupId(1)};
  ASSERT_NO_THROW(test::restore(copy, test::snapshot_of(state)));
  EXPECT_EQ(copy.members_of("g").members.size(), 1u);
}

}  // namespace
}  // namespace sluice::kafka
