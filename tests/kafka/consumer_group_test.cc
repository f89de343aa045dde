// Single steps of KIP-848, and its assignor. consumer_simulation.cc has the races.
#include <gtest/gtest.h>

#include "tests/kafka/consumer_group_fixture.h"
#include "tools/listeners/kafka/groups/assignor.h"
#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/groups/coordinator.h"
#include "tools/listeners/kafka/state/answered_offsets.h"

namespace sluice::kafka {
namespace {

TEST_F(KafkaConsumerGroup, APartitionMovesAfterItsReleaseAlsoAcrossAFailover) {
  EXPECT_EQ(text(send(join("a"))), "1 t0 t1");
  EXPECT_EQ(send(join("b")).heartbeat_interval_ms, 500);
  EXPECT_EQ(text(beat("a", 1)), "1 t0");
  fail_over();
  EXPECT_EQ(text(report("a", 1, {0, 1})), "1 t0");
  const std::int32_t epoch = beat("b", 2).member_epoch;
  EXPECT_EQ(text(beat("b", epoch)), std::to_string(epoch));
  EXPECT_EQ(describe().group_state, "Reconciling");
  EXPECT_EQ(report("a", 1, {0}).member_epoch, epoch);
  EXPECT_EQ(text(beat("b", epoch)), std::to_string(epoch) + " t1");
  EXPECT_EQ(describe().group_state, "Stable");
}

TEST_F(KafkaConsumerGroup, AStableGroupStoresNothingAndManyJoinsShareACommand) {
  for (int i = 0; i < 200; ++i) post(join("m" + std::to_string(i), {"u"}));
  wait(0);
  EXPECT_EQ(state.members_of("g").members.size(), 200u);
  EXPECT_EQ(command_count, 2u);
  EXPECT_EQ(text(report("m9", 2, {})), "2");
  fail_over();
  EXPECT_EQ(beat("m9", 2).heartbeat_interval_ms, 5000);
  EXPECT_EQ(text(report("m9", 2, {})), "2");
  EXPECT_EQ(text(beat("m9", 2)), "2 as before");
  EXPECT_EQ(command_count, 2u);
}

TEST_F(KafkaConsumerGroup, EpochsFenceHeartbeatsCommitsAndFetches) {
  share_t();
  EXPECT_EQ(beat("a", 3).error_code, kFencedMemberEpoch);
  EXPECT_EQ(beat("x", 2).error_code, kUnknownMemberId);
  EXPECT_EQ(text(beat("a", 1)), "2 as before");
  EXPECT_EQ(commit("a", 2), kNone);
  EXPECT_EQ(commit("a", 1), kNone) << "it has owned the partition since then";
  EXPECT_EQ(commit("a", 1, 1), kStaleMemberEpoch);
  EXPECT_EQ(commit("b", 1, 1), kStaleMemberEpoch);
  EXPECT_EQ(commit("a", 3), kStaleMemberEpoch);
  EXPECT_EQ(commit("x", 2), kUnknownMemberId);
  EXPECT_EQ(commit("", -1), kUnknownMemberId);
  EXPECT_EQ(fetch("a", 1).error_code, kStaleMemberEpoch);
  EXPECT_EQ(fetch("x", 2).error_code, kUnknownMemberId);
  EXPECT_EQ(fetch("a", 2).topics.at(0).partitions.at(0).committed_offset, 7);
  EXPECT_EQ(fetch({}, -1).topics.size(), 1u);
}

TEST_F(KafkaConsumerGroup, ACommitBehindTheExpiryOfItsMemberHasNoEffect) {
  share_t();
  post({"g", "a", ConsumerGroup::kLeaves});
  EXPECT_EQ(commit("a", 2), kUnknownMemberId);
  EXPECT_TRUE(state.find_group("g")->offsets.empty());
}

TEST_F(KafkaConsumerGroup, AStaticMemberRestartsUnnoticedAndAnAdminRemovesIt) {
  share_t("i");
  EXPECT_EQ(send(join("c", {"t"}, "i")).error_code, kUnreleasedInstanceId);
  EXPECT_EQ(send({"g", "b", StoredMember::kAway, "i"}).member_epoch, StoredMember::kAway);
  EXPECT_EQ(commit("b", 2, 1), kStaleMemberEpoch);
  fail_over();
  EXPECT_EQ(text(send(join("c", {"t"}, "i"))), "2 t1");
  EXPECT_EQ(text(beat("a", 2)), "2 t0");
  EXPECT_EQ(send({"g", "b", 2, "i"}).error_code, kFencedInstanceId);

  LeaveGroupResponse left;
  coordinator->leave({"g", "", {{"", "i"}, {"", "other"}}}, may_read,
                     [&](const auto& response) { left = response; });
  wait(0);
  EXPECT_EQ(left.members.at(0).error_code, kNone);
  EXPECT_EQ(left.members.at(1).error_code, kUnknownMemberId);
  EXPECT_EQ(text(beat("a", 2)), "3 t0 t1");
}

TEST_F(KafkaConsumerGroup, ARegularExpressionFollowsTopicsAndRights) {
  EXPECT_EQ(text(send(join_by_pattern("a", "u|v"))), "1 u0");
  store(command::CreateTopic{"v", {'v'}, {GroupId(5), 1}});
  store(command::CreateTopic{"vw", {'w'}, {GroupId(6), 1}});
  EXPECT_EQ(text(beat("a", 1)), "2 u0 v0");
  store(command::GrowTopic{"v", {'v'}, 1, {GroupId(7), 1}});
  store(command::DeleteTopic{"u", {'u'}});
  EXPECT_EQ(text(beat("a", 2)), "2 v0");
  EXPECT_EQ(text(report("a", 2, {})), "3 v0 v1");
  forbidden = "v";
  EXPECT_EQ(describe().error_code, kTopicAuthorizationFailed);
  EXPECT_EQ(text(beat("a", 3)), "3");
  EXPECT_EQ(text(report("a", 3, {})), "4");
  EXPECT_EQ(send(join("b", {"t", "v"})).error_code, kTopicAuthorizationFailed);
}

TEST_F(KafkaConsumerGroup, OnlyAReaderOfItsOffsetsJoinsAGroup) {
  EXPECT_EQ(commit("", -1), kNone);
  forbidden = "t";
  EXPECT_EQ(send(join("a", {"u"})).error_code, kGroupAuthorizationFailed);
  EXPECT_EQ(describe().error_code, kGroupAuthorizationFailed);
}

TEST_F(KafkaConsumerGroup, BadHeartbeatsAreRefusedWithAReason) {
  const auto error_of = [&](Request request) {
    const Response response = send(std::move(request));
    EXPECT_TRUE(response.error_message);
    return response.error_code;
  };
  EXPECT_EQ(error_of(join("")), kInvalidRequest);
  EXPECT_EQ(error_of(join(std::string(1025, 'a'))), kInvalidRequest);
  EXPECT_EQ(error_of({"g", "a", 0}), kInvalidRequest);
  EXPECT_EQ(error_of({"g", "a", -2}), kInvalidRequest);
  EXPECT_EQ(error_of({"g", "a", -3}), kInvalidRequest);
  EXPECT_EQ(error_of(join_by_pattern("a", "(t")), kInvalidRegularExpression);
  EXPECT_EQ(error_of(join_by_pattern("a", std::string(20'000, 't'))), kInvalidRegularExpression);
  EXPECT_EQ(error_of(join_by_pattern("a", "(.{999}t)(.{999}u)")), kInvalidRegularExpression);
  Request other = join("a");
  other.server_assignor = "other";
  EXPECT_EQ(error_of(other), kUnsupportedAssignor);
  EXPECT_EQ(listed(), "");
  EXPECT_FALSE(send(join(""), /*asks_for_id=*/true).member_id.value().empty());
}

TEST_F(KafkaConsumerGroup, ALimitRefusesOnlyTheMemberThatExceedsIt) {
  std::vector<std::string> names;
  for (int i = 0; i < 1000; ++i) names.push_back(std::string(200, 'x') + std::to_string(i));
  post(join("a"));
  const Response &large = post(join("large", names)), &small = post(join("small"));
  wait(0);
  EXPECT_EQ(large.error_code, kGroupMaxSizeReached);
  EXPECT_EQ(small.error_code, kNone);

  for (std::size_t i = 0; i < ConsumerGroup::kPatternsMax; ++i)
    post(join_by_pattern("p" + std::to_string(i), std::to_string(i)));
  EXPECT_EQ(send(join_by_pattern("one more", "x")).error_code, kGroupMaxSizeReached);
  for (std::size_t i = 0; i < ConsumerGroup::kMembersMax; ++i) post(join(std::to_string(i)));
  EXPECT_EQ(send(join("last")).error_code, kGroupMaxSizeReached);
  EXPECT_EQ(state.members_of("g").members.size(), ConsumerGroup::kMembersMax);
}

TEST_F(KafkaConsumerGroup, MostMembersChooseTheAssignorAndItOutlastsAFailover) {
  const auto join_with = [&](const std::string& id, const std::string& assignor) {
    Request request = join(id, {"t", "u"});
    request.server_assignor = assignor;
    return send(request);
  };
  EXPECT_EQ(join_with("a", "other").error_code, kUnsupportedAssignor);
  EXPECT_EQ(text(join_with("b", "range")), "1 t0 t1 u0");
  EXPECT_EQ(send(join("a", {"t", "u"})).error_code, kNone);
  fail_over();
  EXPECT_EQ(text(beat("b", 1)), "1 t1");
  EXPECT_EQ(describe().assignor_name, "range");
  EXPECT_EQ(join_with("c", "uniform").error_code, kNone);
  EXPECT_EQ(describe().assignor_name, "uniform");
}

TEST_F(KafkaConsumerGroup, AnEmptyGroupChangesItsProtocolAndKeepsItsOffsets) {
  EXPECT_EQ(send(join("a")).error_code, kNone);
  EXPECT_EQ(commit("a", 1), kNone);
  wait(45'000);
  EXPECT_EQ(listed(), "g consumer Empty");

  const JoinGroupResponse& member = join_classic();
  wait(Membership::kFirstDelayMs);  // it has begun only after the change was stored
  coordinator->sync({"g", member.generation_id, member.member_id}, [](const auto&) {});
  wait(0);
  EXPECT_EQ(describe().error_code, kGroupIdNotFound);
  wait(10'000);
  EXPECT_EQ(listed(), "g classic Empty");

  EXPECT_EQ(text(send(join("a"))), "3 t0 t1");
  EXPECT_EQ(fetch("a", 3).topics.at(0).partitions.at(0).committed_offset, 7);
}

TEST_F(KafkaConsumerGroup, AdminRequestsSeeTheMembers) {
  share_t();
  EXPECT_EQ(commit("a", 2), kNone);
  EXPECT_EQ(listed({"stable"}, {"Consumer"}), "g consumer Stable");
  EXPECT_EQ(listed({}, {"classic"}) + listed({"Empty"}), "");
  EXPECT_EQ(describe().members.at(1).target_assignment.topics.at(0).partitions, std::vector{1});
  const auto old = coordinator->describe(DescribeGroupsRequest{{"g"}}, may_read).groups.at(0);
  EXPECT_EQ(assigned_partitions(old.members.at(1).member_assignment), (PartitionSet{{"t", 1}}));
  EXPECT_EQ(subscribed_topics(old.members.at(1).member_metadata), std::set<std::string>{"t"});

  OffsetDeleteResponse deleted;
  coordinator->delete_offsets({"g", {{"t", {{0}}}, {"u", {{0}}}}}, may_read,
                              [&](const auto& response) { deleted = response; });
  wait(0);
  EXPECT_EQ(deleted.topics.at(0).partitions.at(0).error_code, kGroupSubscribedToTopic);
  EXPECT_EQ(deleted.topics.at(1).partitions.at(0).error_code, kNone);
  for (const ErrorCode expected : {kNonEmptyGroup, kNone}) {
    ErrorCode error = kRequestTimedOut;
    coordinator->delete_groups(
        {{"g"}}, may_read, [&](const auto& response) { error = response.results[0].error_code; });
    wait(0);
    EXPECT_EQ(error, expected);
    wait(45'000);
  }
  EXPECT_EQ(listed(), "");
}

TEST_F(KafkaConsumerGroup, AfterARestoreAMemberCommitsNothingUntilItHasFetchedItsOffsets) {
  EXPECT_EQ(send(join("a")).error_code, kNone);
  EXPECT_EQ(commit("a", 1, 1), kNone);
  store(command::Adopt{"restored", 9});
  fail_over();
  announce();
  EXPECT_EQ(commit("a", 1), kUnknownMemberId);
  EXPECT_EQ(beat("a", 1).error_code, kUnknownMemberId);
  EXPECT_EQ(commit("a", -1), kUnknownMemberId) << "Java's client has dropped its epoch";
  EXPECT_EQ(text(send(join("a"))), "2 t0 t1");
  EXPECT_EQ(commit("a", 2), kStaleMemberEpoch) << "Java's client gives it the new epoch";
  EXPECT_EQ(commit("a", 2, 1), kNone) << "this one moves nothing forward";
  EXPECT_EQ(fetch({}, -1).error_code, kNone);
  EXPECT_EQ(commit("a", 2), kStaleMemberEpoch) << "an admin has fetched";
  EXPECT_EQ(fetch("a", 2).error_code, kNone);
  EXPECT_EQ(commit("a", 1), kStaleMemberEpoch);
  EXPECT_EQ(commit("a", 2), kNone);
  EXPECT_EQ(beat("a", ConsumerGroup::kLeaves).error_code, kNone);
  EXPECT_EQ(commit("", -1), kNone);
}

TEST_F(KafkaConsumerGroup, AfterARestoreAFetchOnTheConnectionOfTheHeartbeatsIsTheMembersOwn) {
  connection = 1;
  EXPECT_EQ(beat("a", 5).error_code, kUnknownMemberId);
  EXPECT_EQ(fetch({}, -1).error_code, kNone);
  EXPECT_EQ(text(send(join("a"))), "1 t0 t1");
  EXPECT_EQ(commit("a", 1), kStaleMemberEpoch) << "it has fetched before its join";
  connection = 2;
  EXPECT_EQ(fetch({}, -1).error_code, kNone);
  EXPECT_EQ(commit("a", 1), kStaleMemberEpoch) << "another client has fetched";
  connection = 1;
  EXPECT_EQ(fetch({}, -1).error_code, kNone);
  EXPECT_EQ(commit("a", 1), kNone);
}

TEST_F(KafkaConsumerGroup, AMemberWhoseSessionHasEndedCommitsAsSoonAsItIsBack) {
  EXPECT_EQ(text(send(join("a"))), "1 t0 t1");
  wait(45'000);
  EXPECT_EQ(beat("a", 1).error_code, kUnknownMemberId);
  EXPECT_EQ(commit("", -1, 1), kNone) << "the group is empty";
  EXPECT_EQ(commit("a", send(join("a")).member_epoch), kNone);
}

TEST_F(KafkaConsumerGroup, ATopicThatIsCreatedAgainIsAssignedAfterTheReleaseOfTheOldOne) {
  EXPECT_EQ(text(send(join("a"))), "1 t0 t1");
  store(command::DeleteTopic{"t", {'t'}});
  store(command::CreateTopic{"t", {'n'}, {GroupId(5), 2}});
  EXPECT_EQ(commit("a", 1), kUnknownTopicOrPartition) << "it is a position in the old topic";
  EXPECT_EQ(text(beat("a", 1)), "1");
  fail_over();
  EXPECT_EQ(text(report("a", 1, {0, 1})), "1");
  EXPECT_EQ(text(beat("a", 1)), "1") << "the last answer may be lost";
  EXPECT_EQ(commit("a", 1), kUnknownTopicOrPartition);
  EXPECT_EQ(text(report("a", 1, {})), "3 n0 n1");
  EXPECT_EQ(commit("a", 1), kStaleMemberEpoch);
  EXPECT_EQ(commit("a", 3), kNone);
}

TEST_F(KafkaConsumerGroup, TheOffsetsOfACommitAreVisibleBeforeItsMarkers) {
  const auto transact = [&](const std::string& id, std::int64_t offset,
                            std::optional<bool> commits) {
    store(command::Transact{
        command::InitTransactions{.term = Term(1), .id = id, .timeout_ms = 1000}});
    const ProducerName producer = state.transactions().find_id(id)->producer;
    store(command::Transact{command::AddPartitions{Term(1), id, producer, {{GroupId(4), 0}}}});
    store(
        command::Transact{command::AddOffsets{Term(1), id, producer, "g", {{GroupId(2), offset}}}});
    if (commits) store(command::Transact{command::EndTransaction{Term(1), id, producer, *commits}});
  };
  const auto offsets = [&] {
    std::string all;
    for (const auto& topic : fetch({}, -1).topics)
      all += std::to_string(topic.partitions.at(0).committed_offset);
    for_each_answered_group(state, [&](const std::string& name, const StoredGroup& group) {
      all += " " + name + std::to_string(group.offsets.at(GroupId(2)).offset);
    });
    return all;
  };
  for (const char* const name : {"a", "z"}) store(command::Commit{Term{}, name, {{GroupId(2), 0}}});
  transact("open", 1, std::nullopt);
  EXPECT_EQ(offsets(), " a0 z0");
  transact("second", 2, true);
  EXPECT_EQ(offsets(), "2 a0 g2 z0");
  EXPECT_EQ(commit("", -1), kNone);
  EXPECT_EQ(offsets(), "7 a0 g7 z0");
  transact("third", 3, true);
  transact("fourth", 4, true);
  transact("aborts", 5, false);
  EXPECT_EQ(offsets(), "4 a0 g4 z0");
}

Topic topic_with(std::uint32_t first_log, std::uint32_t count) {
  Topic topic{};
  for (std::uint32_t i = 0; i < count; ++i) topic.partitions.push_back({GroupId(first_log + i)});
  return topic;
}

TEST(KafkaAssignor, ANewMemberGetsItsShareOfEachTopicAndNothingElseMoves) {
  const Topic first = topic_with(0, 60), second = topic_with(60, 60);
  std::vector<AssignorMember> members;
  for (std::size_t count = 1; count <= 6; ++count) {
    members.push_back({{&first, &second}});
    const auto shares = assign_uniformly(members);
    for (std::size_t i = 0; i < count; ++i) {
      EXPECT_EQ(shares[i].size(), 120 / count);
      EXPECT_TRUE(i + 1 == count || std::ranges::includes(members[i].owned, shares[i]));
      EXPECT_TRUE(shares[i].front() < GroupId(60) && shares[i].back() >= GroupId(60));
      members[i].owned = shares[i];
    }
    EXPECT_EQ(assign_uniformly(members), shares);
  }
}

TEST(KafkaAssignor, RangesKeepEqualNumbersTogetherAndStaticMembersComeFirst) {
  const Topic first = topic_with(0, 4), second = topic_with(10, 4), third = topic_with(20, 1);
  const auto shares = assign_ranges({{{&first, &second, &third}},
                                     {{&first, &second}, {}, "y"},
                                     {{&first, &second}, {}, "x"},
                                     {}});
  using Logs = std::vector<GroupId>;
  EXPECT_EQ(shares[2], (Logs{GroupId(0), GroupId(1), GroupId(10), GroupId(11)}));
  EXPECT_EQ(shares[1], (Logs{GroupId(2), GroupId(12)}));
  EXPECT_EQ(shares[0], (Logs{GroupId(3), GroupId(13), GroupId(20)}));
  EXPECT_EQ(shares[3], Logs{});
}

TEST(KafkaAssignor, ItEvensOutOverlappingSubscriptions) {
  const Topic first = topic_with(0, 6), second = topic_with(6, 6);
  std::vector<AssignorMember> members{{{&first}}};
  members[0].owned = assign_uniformly(members)[0];
  members.push_back({{&first, &second}});
  members.push_back({{&second}});
  members.push_back({});
  const auto shares = assign_uniformly(members);
  std::set<GroupId> all;
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_NEAR(static_cast<double>(shares[i].size()), 4, 1);
    all.insert(shares[i].begin(), shares[i].end());
  }
  EXPECT_EQ(all.size(), 12u);
  EXPECT_TRUE(shares[0].back() < GroupId(6) && shares[2].front() >= GroupId(6));
  EXPECT_TRUE(shares[3].empty());
}

}  // namespace
}  // namespace sluice::kafka
