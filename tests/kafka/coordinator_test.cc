// Single steps of the protocol. group_simulation.cc has the races.
#include "tools/listeners/kafka/groups/coordinator.h"

#include <gtest/gtest.h>

#include <deque>

#include "tests/kafka/consumer_bytes.h"

namespace sluice::kafka {
namespace {

class KafkaCoordinator : public testing::Test, private Coordinator::Host {
 protected:
  using enum ErrorCode;
  using Joined = std::optional<JoinGroupResponse>;

  KafkaCoordinator() {
    store(command::CreateTopic{"t", {}, {GroupId(2), 2}});
    store(command::CreateTopic{"u", {}, {GroupId(4), 1}});
    fail_over();
  }

  void fail_over() {
    term_ = term_.next();
    coordinator.emplace(term_, state, static_cast<Coordinator::Host&>(*this));
  }
  ErrorCode store(const Command& command) {
    const std::string bytes = encode_command(command);
    return state.apply({.term = term_, .data = std::as_bytes(std::span(bytes))}).error;
  }
  void pass_without_a_tick(std::int64_t ms) { now_ms_ += ms; }
  void wait(std::int64_t ms) {
    now_ms_ += ms;
    coordinator->tick();
    for (; !commands_.empty(); commands_.pop_front())
      commands_.front().second(store(commands_.front().first));
  }

  static JoinGroupRequest request(std::string id = "", std::optional<std::string> instance = {}) {
    return {"g", 10'000, 30'000, id, instance, "consumer", {{"range", test::subscription("t")}}};
  }
  const Joined& join(JoinGroupRequest wish, bool asks_for_id = false) {
    Joined& joined = joins_.emplace_back();
    coordinator->join(std::move(wish), {"client", "host", asks_for_id}, may_read,
                      [&joined](const auto& response) { joined = response; });
    return joined;
  }
  /// A leader assigns its id to each member.
  SyncGroupResponse sync(const Joined& member) {
    SyncGroupRequest wish{"g", member->generation_id, member->member_id};
    for (const auto& other : member->members)
      wish.assignments.push_back({other.member_id, other.member_id});
    SyncGroupResponse synced{.error_code = kRequestTimedOut};
    coordinator->sync(wish, [&](const auto& response) { synced = response; });
    wait(0);
    return synced;
  }
  Joined stable_member(std::optional<std::string> instance = {}) {
    const Joined& member = join(request("", instance));
    wait(Membership::kFirstDelayMs);
    EXPECT_EQ(sync(member).assignment, member->member_id);
    return member;
  }
  ErrorCode beat(const Joined& member, std::optional<std::string> instance = {}) {
    return coordinator->heartbeat({"g", member->generation_id, member->member_id, instance})
        .error_code;
  }
  ErrorCode commit(const Joined& member, std::string topic = "t", std::string metadata = "") {
    ErrorCode error = kRequestTimedOut;
    coordinator->commit(
        {.group_id = "g",
         .generation_id = member ? member->generation_id : -1,
         .member_id = member ? member->member_id : "",
         .topics = {{topic, {{.committed_offset = 7, .committed_metadata = metadata}}}}},
        may_read,
        [&](const auto& response) { error = response.topics[0].partitions[0].error_code; });
    wait(0);
    return error;
  }
  LeaveGroupResponse leave(const LeaveGroupRequest& wish) {
    LeaveGroupResponse left{.error_code = kRequestTimedOut};
    coordinator->leave(wish, may_read, [&](const auto& response) { left = response; });
    return left;
  }
  std::string phase() const {
    return coordinator->describe(DescribeGroupsRequest{{"g"}}, may_read).groups[0].group_state;
  }

  void propose(const Command& command, std::function<void(ErrorCode)> done) override {
    commands_.emplace_back(command, std::move(done));
  }
  std::int64_t now_ms() const override { return now_ms_; }
  std::uint64_t random() override { return 4; }

  Term term_;
  std::int64_t now_ms_ = 1;
  std::deque<std::pair<Command, std::function<void(ErrorCode)>>> commands_;
  std::deque<Joined> joins_;
  Coordinator::MayRead may_read = [](const Topic&) { return true; };
  State state{GroupId(1)};
  std::optional<Coordinator> coordinator;
};

TEST_F(KafkaCoordinator, MembersThatStartTogetherShareOneRebalance) {
  const Joined invited = join(request(), /*asks_for_id=*/true);
  ASSERT_EQ(invited->error_code, kMemberIdRequired);
  const Joined& first = join(request());
  wait(Membership::kFirstDelayMs);
  EXPECT_FALSE(first);
  const Joined& second = join(request(invited->member_id), true);
  ASSERT_TRUE(first && second);
  EXPECT_EQ(first->generation_id, 1);
  EXPECT_EQ(first->members.size() + second->members.size(), 2u);
}

TEST_F(KafkaCoordinator, AMemberOfTheClusterBeforeARestoreCommitsNothingUntilItJoins) {
  const Joined old = stable_member();
  ASSERT_EQ(commit(old), kNone);
  store(command::Clamp{"restored", {{GroupId(2), 3}}});
  store(command::Adopt{"restored", 9});
  fail_over();
  const auto move_back = [&] { store(command::Commit{Term{}, "g", {{GroupId(2), 3}}}); };
  EXPECT_EQ(commit(std::nullopt), kNone) << "no consumer runs";

  const std::string of_0_3_0 = "client-" + std::string(36, '0');
  for (const std::string& id : {old->member_id, of_0_3_0}) {
    EXPECT_EQ(beat(JoinGroupResponse{.generation_id = 1, .member_id = id}), kUnknownMemberId);
    EXPECT_EQ(commit(std::nullopt), kNone) << "the offset does not move forward";
    EXPECT_EQ(commit(std::nullopt, "u"), kUnknownMemberId) << "it has no offset there";
    move_back();
    EXPECT_EQ(commit(std::nullopt), kUnknownMemberId);
    wait(OldMembers::kAwaitedMs);
    EXPECT_EQ(commit(std::nullopt), kNone);
  }

  move_back();
  EXPECT_EQ(beat(old), kUnknownMemberId);
  const Joined again = stable_member();
  wait(10'000);
  EXPECT_EQ(beat(again), kUnknownMemberId);
  EXPECT_EQ(beat(JoinGroupResponse{.member_id = of_0_3_0}), kUnknownMemberId);
  EXPECT_EQ(commit(std::nullopt), kNone) << "a member of this cluster may commit after its end";
}

TEST_F(KafkaCoordinator, AnIdOfAnotherClusterNeedsTheRightsOfTheGroup) {
  const Joined old = stable_member();
  ASSERT_EQ(commit(old), kNone);
  store(command::Adopt{"restored", 9});
  fail_over();
  (void)coordinator->heartbeat({"g", 1, old->member_id}, [](const Topic&) { return false; });
  EXPECT_EQ(commit(std::nullopt, "u"), kNone);
}

TEST_F(KafkaCoordinator, AFailoverNeedsNoRebalance) {
  const Joined member = stable_member();
  wait(9000);
  fail_over();
  wait(9000);
  EXPECT_EQ(beat(member), kNone);
  EXPECT_EQ(commit(member), kNone);
  wait(10'000);
  EXPECT_EQ(beat(member), kUnknownMemberId);
  EXPECT_EQ(phase(), "Empty");
}

TEST_F(KafkaCoordinator, AMemberCommitsBeforeItJoinsAgainButNotBeforeItsAssignment) {
  const Joined old = stable_member();
  join(request());
  EXPECT_EQ(beat(old), kRebalanceInProgress);
  EXPECT_EQ(commit(old), kNone);
  const Joined again = join(request(old->member_id));
  EXPECT_EQ(commit(old), kIllegalGeneration);
  EXPECT_EQ(commit(again), kRebalanceInProgress);
  EXPECT_EQ(commit(std::nullopt), kUnknownMemberId);
}

TEST_F(KafkaCoordinator, AMemberThatOnlySendsHeartbeatsHoldsUpNoRebalance) {
  const Joined lazy = stable_member();
  const Joined& other = join(request());
  for (int i = 0; i < 6; ++i) {
    EXPECT_EQ(beat(lazy), kRebalanceInProgress);
    wait(5000);
  }
  ASSERT_TRUE(other);
  EXPECT_EQ(other->members.size(), 1u);
  for (int i = 0; i < 6; ++i) {  // and it never syncs
    EXPECT_EQ(beat(other), kNone);
    wait(5000);
  }
  EXPECT_EQ(beat(other), kUnknownMemberId);
}

TEST_F(KafkaCoordinator, AStaticMemberRestartsWithoutARebalance) {
  const Joined old = stable_member("i");
  const Joined& restarted = join(request("", "i"));
  EXPECT_FALSE(restarted);  // its id is not stored yet
  wait(0);
  ASSERT_TRUE(restarted);
  EXPECT_EQ(restarted->generation_id, old->generation_id);
  EXPECT_NE(restarted->leader, restarted->member_id);
  EXPECT_EQ(sync(restarted).assignment, old->member_id);
  fail_over();
  EXPECT_EQ(beat(old, "i"), kFencedInstanceId);
  EXPECT_EQ(beat(restarted, "i"), kNone);

  JoinGroupRequest other_topic = request("", "i");
  other_topic.protocols[0].metadata = test::subscription("u");
  EXPECT_EQ(join(other_topic)->generation_id, old->generation_id + 1);
  EXPECT_EQ(leave({.group_id = "g", .members = {{"", "i"}}}).members[0].error_code, kNone);
}

TEST_F(KafkaCoordinator, ARestartedStaticLeaderKnowsThatItLeadsFromVersion9On) {
  const Joined old = stable_member("i");
  JoinGroupRequest wish = request("", "i");
  wish.can_skip_assignment = true;
  const Joined& restarted = join(wish);
  wait(0);
  ASSERT_TRUE(restarted);
  EXPECT_EQ(restarted->leader, restarted->member_id);
  EXPECT_TRUE(restarted->skip_assignment);
  EXPECT_EQ(restarted->members.at(0).metadata, test::subscription("t"));
  const SyncGroupResponse synced = sync(restarted);
  EXPECT_EQ(synced.assignment, old->member_id);
  EXPECT_EQ(synced.protocol_type + " " + synced.protocol_name, "consumer range");
  ErrorCode error = kNone;
  coordinator->sync({"g", restarted->generation_id, restarted->member_id, "i", "consumer", "other"},
                    [&](const auto& response) { error = response.error_code; });
  EXPECT_EQ(error, kInconsistentGroupProtocol);

  wish.member_id = restarted->member_id;  // it has seen a new partition
  const Joined again = join(wish);
  EXPECT_EQ(again->generation_id, old->generation_id + 1);
  EXPECT_FALSE(again->skip_assignment);
}

TEST_F(KafkaCoordinator, TheProtocolIsOneThatAllOffer) {
  JoinGroupRequest both = request(), sticky = request();
  sticky.protocols[0].name = "sticky";
  both.protocols.push_back(sticky.protocols[0]);
  const Joined& first = join(both);
  join(sticky);
  EXPECT_EQ(join(request())->error_code, kInconsistentGroupProtocol);
  sticky.protocol_type = "connect";
  EXPECT_EQ(join(sticky)->error_code, kInconsistentGroupProtocol);
  wait(Membership::kFirstDelayMs);
  EXPECT_EQ(first->protocol_name, "sticky");
}

TEST_F(KafkaCoordinator, BadRequestsLeaveNoGroup) {
  JoinGroupRequest wish = request();
  wish.session_timeout_ms = 5;
  EXPECT_EQ(join(wish)->error_code, kInvalidSessionTimeout);
  wish.group_id.clear();
  EXPECT_EQ(join(wish)->error_code, kInvalidGroupId);
  EXPECT_EQ(join(request("stranger"))->error_code, kUnknownMemberId);
  EXPECT_EQ(commit(std::nullopt, "missing"), kUnknownTopicOrPartition);
  EXPECT_EQ(commit(std::nullopt, "t", std::string(4097, 'x')), kOffsetMetadataTooLarge);
  EXPECT_EQ(phase(), "Dead");
  const DescribeGroupsRequest version_6{.groups = {"g"}, .refuses_unknown = true};
  EXPECT_EQ(coordinator->describe(version_6, may_read).groups[0].error_code, kGroupIdNotFound);
  EXPECT_TRUE(coordinator->list({}, may_read).groups.empty());
}

TEST_F(KafkaCoordinator, OnlyUnusedOffsetsAndGroupsAreDeleted) {
  const Joined member = stable_member();
  commit(member, "t");
  commit(member, "u");
  OffsetDeleteResponse offsets;
  coordinator->delete_offsets({"g", {{"t", {{0}}}, {"u", {{0}}}}}, may_read,
                              [&](const auto& response) { offsets = response; });
  wait(0);
  EXPECT_EQ(offsets.topics.at(0).partitions[0].error_code, kGroupSubscribedToTopic);
  EXPECT_EQ(coordinator->fetch({"g"}, may_read).topics.size(), 1u);

  const auto remove = [&] {
    ErrorCode error = kRequestTimedOut;
    coordinator->delete_groups(
        {{"g"}}, may_read, [&](const auto& response) { error = response.results[0].error_code; });
    wait(0);
    return error;
  };
  EXPECT_EQ(remove(), kNonEmptyGroup);
  EXPECT_EQ(leave({"g", member->member_id}).error_code, kNone);
  EXPECT_EQ(coordinator->list({{"EMPTY"}}, may_read).groups.size(), 1u);
  EXPECT_EQ(remove(), kNone);
  EXPECT_EQ(remove(), kGroupIdNotFound);
}

TEST_F(KafkaCoordinator, AGroupCanBeDeletedAsSoonAsItsLastSessionHasEnded) {
  commit(stable_member());
  pass_without_a_tick(request().session_timeout_ms);
  ErrorCode error = kRequestTimedOut;
  coordinator->delete_groups({{"g"}}, may_read,
                             [&](const auto& response) { error = response.results[0].error_code; });
  wait(0);
  EXPECT_EQ(error, kNone);
}

TEST_F(KafkaCoordinator, AGroupNeedsTheRightsOnItsTopics) {
  const Joined member = stable_member();
  commit(member, "t");
  may_read = [](const Topic& topic) { return topic.name == "u"; };
  EXPECT_EQ(join(request())->error_code, kGroupAuthorizationFailed);
  EXPECT_EQ(commit(member, "t"), kTopicAuthorizationFailed);
  EXPECT_EQ(commit(std::nullopt, "u"), kGroupAuthorizationFailed);
  EXPECT_EQ(coordinator->describe(DescribeGroupsRequest{{"g"}}, may_read).groups[0].error_code,
            kGroupAuthorizationFailed);
  EXPECT_TRUE(coordinator->list({}, may_read).groups.empty());
  EXPECT_TRUE(coordinator->fetch({"g"}, may_read).topics.empty());
  EXPECT_EQ(coordinator->fetch({"g", {{{"t", {0}}}}}, may_read).topics[0].partitions[0].error_code,
            kTopicAuthorizationFailed);
}

}  // namespace
}  // namespace sluice::kafka
