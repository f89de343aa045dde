#include "tools/listeners/kafka/state/state.h"

#include <gtest/gtest.h>

#include "tests/kafka/snapshot_bytes.h"
#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

using enum ErrorCode;
using Logs = std::set<GroupId>;
constexpr std::uint64_t kHourNs = 3'600'000'000'000, k2026Ns = 491'000 * kHourNs;

std::string hex_of(std::string_view bytes) {
  std::string text;
  for (const char part : bytes)
    text += {"0123456789abcdef"[part >> 4 & 15], "0123456789abcdef"[part & 15]};
  return text;
}

/// Cluster "a" has the topic "t" in the groups 2 to 4.
class KafkaState : public testing::Test {
 protected:
  KafkaState() {
    run(command::Adopt{"a", 2});
    run(command::CreateTopic{"t", {7}, {GroupId(2), 3}});
  }
  Verdict apply_bytes(std::string_view bytes) {
    return state.apply({.term = term, .data = std::as_bytes(std::span(bytes)), .time_ns = time_ns});
  }
  ErrorCode run(const Command& command) { return apply_bytes(encode_command(command)).error; }
  std::int64_t new_producer() {
    return apply_bytes(encode_command(command::NewProducer{})).producer_id;
  }
  std::int64_t offset(std::uint32_t log) const {
    return state.find_group("g")->offsets.at(GroupId(log)).offset;
  }
  std::vector<Command> fill() {
    const Generation generation{
        3, "consumer", "p", "m", {{"m", "i", "c", "h", 1, 2, {{"p", "d"}}, "a"}}};
    const std::vector<Command> commands{
        command::Announce{NodeId(1), {"h", 9092, 1}},
        command::Clamp{"a", {{GroupId(2), 1}}},
        command::Adopt{"a", 9},
        command::CreateTopic{"u", {8}, {GroupId(5), 1}, {{"a", "b"}}},
        command::GrowTopic{"u", {8}, 1, {GroupId(6), 1}, {1, 2}},
        command::ConfigureTopic{"t", {7}, true, {{"retention.ms", "5"}, {"a", std::nullopt}}},
        command::DeleteTopic{"u", {8}},
        command::DeleteRecords{{{GroupId(3), 4}}},
        command::ChoresDone{1, {{GroupId(2), {1, 2}}}, {{GroupId(3), 1}}, {GroupId(5)}},
        command::NewProducer{},
        command::StoreGeneration{term, "g", generation},
        command::Commit{term, "g", {{GroupId(2), 9, "x"}}},
        command::DeleteOffsets{term, "g", {GroupId(3)}},
        command::DeleteGroup{term, "h"},
        command::DiscardGroups{{GroupId(6), 1}}};
    for (const Command& command : commands) run(command);
    return commands;
  }

  State state{GroupId(1)};
  Term term{5};
  std::uint64_t time_ns = k2026Ns;
};

TEST_F(KafkaState, TheBytesOfFormat1NeverChange) {
  const std::vector<Command> commands = fill();
  ASSERT_EQ(commands.size(), kCommandKindsOfFormat1);
  std::string all;
  for (const Command& command : commands) all += hex_of(encode_command(command)) + " ";
  EXPECT_EQ(all,
            "534c4b430100000000010268238401 "
            "534c4b430101026102000000020000000000000001 "
            "534c4b430102026100000009 "
            "534c4b43010302750800000000000000000000000000000000000005000000010202610262 "
            "534c4b43010402750800000000000000000000000000000000000001000000060000000100000000"
            "000000010000000000000002 "
            "534c4b43010502740700000000000000000000000000000001030d726574656e74696f6e2e6d7302"
            "35026100 "
            "534c4b430106027508000000000000000000000000000000 "
            "534c4b43010702000000030000000000000004 "
            "534c4b43010800000000000000010200000002000000000000000100000000000000020200000003"
            "00000000000000010200000005 "
            "534c4b430109 "
            "534c4b43010a000000000000000502670000000309636f6e73756d65720270026d02026d02690263"
            "0268000000010000000202027002640261 "
            "534c4b43010b00000000000000050267020000000200000000000000090278 "
            "534c4b43010c000000000000000502670200000003 "
            "534c4b43010d000000000000000502680000000000000000 "
            "534c4b43010e0000000600000001 ");
  EXPECT_EQ(hex_of(test::snapshot_of(state)),
            "1800000000000000534c4b5301000261000001d95b33000000000000000000050f00000000000000534c"
            "4b5301010000000102682384014d00000000000000534c4b530102027407000000000000000000000000"
            "00000004000000020000000000000000000000030000000000000004000000040000000000000000020d"
            "726574656e74696f6e2e6d7302350b00000000000000534c4b53010300000000020b0000000000000053"
            "4c4b53010300000000030b00000000000000534c4b53010300000000040b00000000000000534c4b5301"
            "0301000000030b00000000000000534c4b53010302000000063900000000000000534c4b530104000000"
            "000000000002670000000309636f6e73756d65720270026d02026d026902630268000000010000000202"
            "0270026402611f00000000000000534c4b53010500000000000000000267020000000200000000000000"
            "0902781000000000000000534c4b53010602670000019b8d2b8c00");
}

TEST_F(KafkaState, TheDemandsOfATopicAreRememberedUntilTheyHaveEnded) {
  const auto topic = [this] { return *state.view().find("t"); };
  const command::ConfigureTopic set{"t", {7}, false, {{"flush.messages", "1"}}};
  const command::NoteDemands note{"t", {7}, true};
  run(set);
  EXPECT_TRUE(topic().wants_always && !topic().has_demands);
  EXPECT_FALSE(test::snapshot_of(state).contains("SLKS\3")) << "version 0.4.0 still reads it";
  EXPECT_EQ(hex_of(encode_command(note)), "534c4b43031302740700000000000000000000000000000001");
  run(note);
  run(set);
  EXPECT_TRUE(test::snapshot_of(state).contains("SLKS\3\12\2t\7"));
  test::restore(state, test::snapshot_of(state));
  EXPECT_TRUE(topic().is_always());

  run(command::Adopt{"b", 5});
  EXPECT_FALSE(topic().has_demands) << "restored groups may lack them";
  run(note);
  run(command::ConfigureTopic{"t", {7}, /*replaces_all=*/true});
  run(command::Adopt{"c", 5});
  EXPECT_TRUE(!topic().wants_always && topic().has_demands) << "they have yet to end";
  run(set);
  EXPECT_FALSE(topic().has_demands) << "some may have ended";
}

TEST_F(KafkaState, OnlyTheRecordsOfANewTopicHaveFormat2) {
  const command::Announce announce{NodeId(1), {"h", 9092, 2, TopicFormat::kNew}};
  const command::CreateTopic create{"u", {8}, {GroupId(5), 1}, {}, TopicFormat::kNew};
  EXPECT_EQ(hex_of(encode_command(announce)), "534c4b430100000000010268238482");
  EXPECT_EQ(hex_of(encode_command(create)),
            "534c4b43020302750800000000000000000000000000000000000005000000010101");
  run(announce);
  EXPECT_FALSE(test::snapshot_of(state).contains("SLKS\2"));
  run(create);
  run(command::GrowTopic{"u", {8}, 1, {GroupId(6), 1}});
  EXPECT_TRUE(
      hex_of(test::snapshot_of(state))
          .ends_with("534c4b5302020275080000000000000000000000000000000300000005000000000000"
                     "00000000000600000000000000000101"));

  test::restore(state, test::snapshot_of(state));
  EXPECT_EQ(state.view().brokers.at(NodeId(1)), announce.broker);
  EXPECT_EQ(state.view().find("t")->format, TopicFormat::kOld);
  EXPECT_EQ(state.view().find_by_id({8})->partitions.at(1).format, TopicFormat::kNew);
  run(command::DeleteTopic{"u", {8}});
  EXPECT_EQ(state.view().find_by_id({8}), nullptr);
}

TEST_F(KafkaState, TheBytesOfMembersUnderKip848NeverChange) {
  const StoredMember member{"m",
                            "i",
                            "r",
                            "c",
                            "h",
                            3,
                            2,
                            9,
                            {{"t"}, "p"},
                            {GroupId(5)},
                            {{GroupId(2), 1}},
                            {{GroupId(3), 2}}};
  const command::StoreMembers store{term, "g", 0, 4, {"x"}, {member}};
  const command::Commit commit{term, "g", {{GroupId(2), 9}}, "m", 3};
  const std::string member_fields =
      "026d0269027202630268000000030000000200000009020274027002000000050200000002000000010200000003"
      "00000002";
  EXPECT_EQ(hex_of(encode_command(store)),
            "534c4b43020f0000000000000005026700000000000000000000000402027802" + member_fields);
  EXPECT_EQ(hex_of(encode_command(commit)),
            "534c4b43020b000000000000000502670200000002000000000000000901026d00000003");
  ASSERT_EQ(run(store), ErrorCode::kNone);
  ASSERT_EQ(run(commit), ErrorCode::kNone);
  const std::string snapshot = test::snapshot_of(state);
  EXPECT_TRUE(hex_of(snapshot).ends_with(
      "534c4b530207000000000000000002670000000000000001000000040102" + member_fields));

  State other(GroupId(1));
  test::restore(other, snapshot);
  EXPECT_EQ(test::snapshot_of(other), snapshot);
  EXPECT_EQ(other.find_group("g")->charge.size_bytes, state.find_group("g")->charge.size_bytes);
}

TEST_F(KafkaState, AGroupHasMembersOfOneProtocolAndOperatorsLeaveThemAlone) {
  using enum ErrorCode;
  const command::StoreGeneration classic{term, "g", {.members = {{"c"}}}};
  const command::StoreMembers modern{term, "g", 0, 1, {}, {{.id = "m", .epoch = 1}}};
  EXPECT_EQ(run(classic), kNone);
  EXPECT_EQ(run(modern), kGroupIdNotFound);
  EXPECT_EQ(run(command::StoreGeneration{term, "g"}), kNone);
  EXPECT_EQ(run(modern), kNone);
  EXPECT_EQ(run(classic), kInconsistentGroupProtocol);
  EXPECT_EQ(run(command::Commit{Term{}, "g", {{GroupId(2), 1}}}), kNonEmptyGroup);
  EXPECT_EQ(run(command::Commit{term, "g", {{GroupId(2), 1}}}), kUnknownMemberId);
  EXPECT_EQ(run(command::DeleteGroup{term, "g"}), kNonEmptyGroup);
  EXPECT_TRUE(state.expired_groups(std::int64_t{1} << 60).empty());
}

TEST_F(KafkaState, OneListenerRaisesTheFormatAndOnlyARestoreLowersIt) {
  run(command::Announce{NodeId(1), {"removed", 1, 1}});
  EXPECT_EQ(state.view().format, 1);
  run(command::Announce{NodeId(2), {"h", 2, 2}});
  run(command::Announce{NodeId(2), {"h", 3, 1}});
  test::restore(state, test::snapshot_of(state));
  EXPECT_EQ(state.view().format, 2);
  run(command::Adopt{"b", 5});
  EXPECT_EQ(state.view().format, 1);
}

TEST_F(KafkaState, ASnapshotBringsBackEverything) {
  fill();
  State other(GroupId(1));
  test::restore(other, test::snapshot_of(state));
  EXPECT_EQ(test::snapshot_of(other), test::snapshot_of(state));
  EXPECT_EQ(other.place_of(GroupId(3)).start_offset(), 4);
  EXPECT_EQ(other.find_group("g")->generation.members.at(0).instance_id, "i");
  EXPECT_EQ(other.chores().remove, Logs{GroupId(6)});
}

TEST_F(KafkaState, ACutCommandChangesNothingAndAChangedOneIsSafe) {
  const std::vector<Command> commands = fill();
  const std::string before = test::snapshot_of(state);
  for (const Command& command : commands) {
    const std::string bytes = encode_command(command);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_EQ(apply_bytes(bytes.substr(0, size)).error, kInvalidRequest);
    EXPECT_EQ(apply_bytes(bytes + "x").error, kInvalidRequest);
    ASSERT_EQ(test::snapshot_of(state), before);
    for (std::size_t at = 5; at < bytes.size(); ++at) {
      std::string changed = bytes;
      changed[at] = static_cast<char>(changed[at] ^ 0x81);
      apply_bytes(changed);
      const std::string after = test::snapshot_of(state);
      test::restore(state, after);
      EXPECT_EQ(test::snapshot_of(state), after);
      test::restore(state, before);
    }
  }
}

TEST_F(KafkaState, ANewerFormatStopsTheReplica) {
  std::string command = encode_command(command::NewProducer{});
  command[4] = kStateFormat + 1;
  EXPECT_THROW(apply_bytes(command), std::runtime_error);
  std::string snapshot = test::snapshot_of(state);
  snapshot[8 + 4] = kStateFormat + 1;
  EXPECT_THROW(test::restore(state, snapshot), std::runtime_error);
  EXPECT_THROW(test::restore(state, ""), std::runtime_error);
}

TEST_F(KafkaState, TheGroupsOfARefusedTopicAreDeletedButNeverThoseOfOthers) {
  EXPECT_EQ(run(command::CreateTopic{"t", {8}, {GroupId(5), 1}}), kTopicAlreadyExists);
  EXPECT_EQ(run(command::GrowTopic{"t", {7}, 2, {GroupId(6), 1}}), kInvalidPartitions);
  EXPECT_EQ(run(command::GrowTopic{"t", {8}, 3, {GroupId(7), 1}}), kUnknownTopicOrPartition);
  for (const std::uint32_t taken : {0u, 1u, 4u, 5u})
    EXPECT_EQ(run(command::CreateTopic{"u", {9}, {GroupId(taken), 1}}), kInvalidRequest);
  EXPECT_EQ(run(command::DiscardGroups{{GroupId(4), 1}}), kInvalidRequest);
  EXPECT_EQ(run(command::DiscardGroups{{GroupId(8), 1}}), kNone);
  EXPECT_EQ(state.chores().remove, (Logs{GroupId(5), GroupId(6), GroupId(7), GroupId(8)}));
}

TEST_F(KafkaState, ATopicOfTheSameNameHasNoOldOffsets) {
  run(command::Commit{term, "g", {{GroupId(2), 9}}});
  EXPECT_EQ(run(command::DeleteTopic{"t", {7}}), kNone);
  run(command::CreateTopic{"t", {8}, {GroupId(5), 1}});
  run(command::Commit{term, "g", {{GroupId(2), 10}}});
  EXPECT_EQ(state.find_group("g"), nullptr);
  EXPECT_EQ(run(command::DeleteTopic{"t", {7}}), kUnknownTopicOrPartition);
}

TEST_F(KafkaState, ACommandOfAnotherTermHasNoEffect) {
  run(command::Commit{term, "g", {{GroupId(2), 9}}});
  EXPECT_EQ(run(command::Commit{term.prev(), "g", {{GroupId(2), 3}}}), kNotCoordinator);
  EXPECT_EQ(run(command::DeleteGroup{term.prev(), "g"}), kNotCoordinator);
  EXPECT_EQ(run(command::DeleteOffsets{term.prev(), "g", {GroupId(2)}}), kNotCoordinator);
  EXPECT_EQ(run(command::StoreGeneration{term.prev(), "g", {.members = {{"m"}}}}), kNotCoordinator);
  EXPECT_EQ(offset(2), 9);
  EXPECT_EQ(run(command::Commit{term, "g", {{GroupId(2), 3}}}), kNone);  // a seek is legal
  EXPECT_EQ(offset(2), 3);
}

TEST_F(KafkaState, InOldFormatsGroupsGoOnAtTheLimitOfBytesButDoNotGrow) {
  const Generation large{.members = {{.id = "m", .assignment = std::string(1 << 20, 'a')}}};
  run(command::Commit{term, "g", {{GroupId(2), 1, "x"}}});
  int count = 0;
  while (count < 300 && run(command::StoreGeneration{term, std::to_string(count), large}) == kNone)
    ++count;
  EXPECT_EQ(count, 256);
  EXPECT_EQ(run(command::Commit{term, "g", {{GroupId(2), 2, "y"}}}), kNone);
  EXPECT_EQ(run(command::Commit{term, "g", {{GroupId(2), 3, "longer"}}}), kInvalidCommitOffsetSize);
  EXPECT_EQ(run(command::Commit{term, "new", {{GroupId(2), 3}}}), kInvalidCommitOffsetSize);
  EXPECT_EQ(run(command::StoreGeneration{term, "0", {}}), kNone);
  EXPECT_EQ(run(command::Commit{term, "new", {{GroupId(2), 3}}}), kNone);
  EXPECT_NE(run(command::DeleteGroup{Term{}, "g", 1}), kNone) << "it was active after that time";
}

TEST_F(KafkaState, ARetentionThatCameLateIsSetAgain) {
  const GroupId log(2);
  run(command::ConfigureTopic{"t", {7}, false, {{"retention.ms", "-1"}}});
  const Retention wanted = retention_of(state.view().find("t")->options);
  const std::int64_t round = state.chores().retain_round;
  run(command::ChoresDone{0, {{log, Retention{}}}});  // it was set after the next one
  run(command::ChoresDone{round, {{log, wanted}}});
  EXPECT_TRUE(state.chores().retain.contains(log));
  run(command::ChoresDone{state.chores().retain_round, {{log, wanted}}});
  EXPECT_FALSE(state.chores().retain.contains(log));
}

TEST_F(KafkaState, AfterARestoreOnlyAChangeOfTheAgeLimitSetsIt) {
  const Logs all{GroupId(2), GroupId(3), GroupId(4)};
  const std::vector<OptionChange> age{{"retention.ms", "5"}};
  run(command::ConfigureTopic{"t", {7}, false, age});  // its chores are in the backup
  const Retention restored = retention_of(state.view().find("t")->options);
  run(command::Adopt{"b", 5});
  test::restore(state, test::snapshot_of(state));
  EXPECT_EQ(state.chores().retain_size, all);

  run(command::ConfigureTopic{"t", {7}, true, age});
  run(command::ConfigureTopic{"t", {7}, false, {{"retention.bytes", "9"}}});
  run(command::ChoresDone{0, {{GroupId(2), restored}}});  // of a slower node
  EXPECT_TRUE(state.chores().retain.empty());

  run(command::ConfigureTopic{"t", {7}, false, age});
  EXPECT_EQ(state.chores().retain, all);
  command::ChoresDone done{state.chores().retain_round};
  for (const GroupId log : all)
    done.retained.push_back({log, retention_of(state.view().find("t")->options)});
  run(done);
  EXPECT_TRUE(state.chores().empty());
}

TEST_F(KafkaState, ARestoreMovesOffsetsAndStartsBackOnce) {
  run(command::Announce{NodeId(1), {"old", 1}});
  run(command::StoreGeneration{term, "g", {.members = {{"m"}}}});
  run(command::Commit{term, "g", {{GroupId(2), 90}, {GroupId(3), 5}, {GroupId(4), 1}}});
  run(command::DeleteRecords{{{GroupId(2), 70}}});
  run(command::CreateTopic{"t", {8}, {GroupId(5), 1}});

  run(command::Clamp{"b", {{GroupId(2), 50}, {GroupId(3), 50}}});
  run(command::Adopt{"b", 4});
  EXPECT_EQ(offset(2), 50);
  EXPECT_EQ(offset(3), 5);
  EXPECT_EQ(state.place_of(GroupId(2)).start_offset(), 50);
  EXPECT_EQ(state.view().find("t")->partitions.size(), 2u);
  EXPECT_TRUE(state.chores().remove.empty());  // group 5 will be somebody else's
  EXPECT_TRUE(state.view().brokers.empty());
  EXPECT_TRUE(state.find_group("g")->generation.members.empty());

  run(command::Commit{term, "g", {{GroupId(2), 60}}});
  run(command::Clamp{"b", {{GroupId(2), 50}}});  // of a slower node
  EXPECT_EQ(offset(2), 60);
}

TEST_F(KafkaState, ProducerIdsDoNotRepeatAfterARestore) {
  new_producer();
  const std::string backup = test::snapshot_of(state);
  std::set<std::int64_t> ids;
  const auto take_ids = [&] {
    for (int i = 0; i < 50; ++i) EXPECT_TRUE(ids.insert(new_producer()).second);
  };
  take_ids();
  for (const char* cluster : {"b", "c"}) {
    test::restore(state, backup);
    time_ns += kHourNs;
    run(command::Adopt{cluster, 5});
    take_ids();
  }
  EXPECT_LT(*ids.rbegin(), static_cast<std::int64_t>(kProducerIdMax));
}

TEST_F(KafkaState, ProducerIdsDoNotRepeatIfTheRestoredClusterHasAnEarlierClock) {
  new_producer();
  const std::string backup = test::snapshot_of(state);
  time_ns += 24 * kHourNs;
  const std::int64_t last = new_producer();
  test::restore(state, backup);
  time_ns = 0;
  run(command::Adopt{"b", 5});
  EXPECT_GT(new_producer(), last);
}

TEST_F(KafkaState, TheReportCountsOnlyWhatAConsumerCanGet) {
  run(command::Commit{term, "g\"\n", {{GroupId(2), 3}, {GroupId(3), 1}, {GroupId(4), 99}}});
  run(command::DeleteRecords{{{GroupId(2), 6}}});
  const Report report = make_report(
      state, {{GroupId(2), {0, 10, true}}, {GroupId(3), {8, 10, true}}, {GroupId(4), {0, 10}}});
  const std::string metrics = metrics_text(report);
  EXPECT_TRUE(metrics.contains("sluice_kafka_consumer_lag{group=\"g%22%0A\",topic=\"t\"} 6\n"));
  EXPECT_EQ(status_json(report),
            R"({"ready":true,"topics":[{"name":"t","partitions":3,"leaderless":1,"retained":16,)"
            R"("end":30}],"lags":[{"group":"g%22%0A","topic":"t","members":0,"lag":6}]})");
}

}  // namespace
}  // namespace sluice::kafka
