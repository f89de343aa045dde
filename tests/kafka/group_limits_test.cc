// The shares of users and topics in the limits of consumer groups.
#include "tools/listeners/kafka/state/group_limits.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>

#include "tests/kafka/consumer_group_fixture.h"
#include "tests/kafka/snapshot_bytes.h"

namespace sluice::kafka {
namespace {

class KafkaGroupLimits : public KafkaConsumerGroup {
 protected:
  /// The charge stands for many groups, which would take too much memory in a test.
  void fill(std::string account, std::size_t mib) {
    const_cast<Accounts&>(state.group_accounts()).replace(others_, {std::move(account), mib << 20});
  }
  ErrorCode commit_to(std::string group, std::string topic, std::int32_t partition = 0) {
    ErrorCode error = kRequestTimedOut;
    coordinator->commit(
        {std::move(group), -1, "", {}, -1, {{std::move(topic), {{partition, 7}}}}}, may_read,
        [&](const auto& response) { error = response.topics[0].partitions[0].error_code; });
    wait(0);
    return error;
  }
  [[nodiscard]] std::string expired() const {
    std::string names;
    for (const auto& command : state.expired_groups(std::int64_t{8} * 24 * 3600 * 1000))
      names += command.group;
    return names;
  }

 private:
  Charge others_;
};

TEST_F(KafkaGroupLimits, TheGroupsOfOneTopicStopNoOthers) {
  EXPECT_EQ(commit_to("a", "t"), kNone);
  EXPECT_EQ(commit_to("b", "t"), kNone);
  EXPECT_EQ(commit_to("c", "u"), kNone);
  fill("topic t", 200);
  EXPECT_FALSE(state.is_crowded());
  fill("topic t", 210);
  EXPECT_TRUE(state.is_crowded());
  EXPECT_EQ(expired(), "ab");
  EXPECT_EQ(coordinator->warning(), "");
  fill("topic t", 350);
  EXPECT_NE(coordinator->warning().find("350 MiB for topic t"), std::string::npos);
  EXPECT_EQ(commit_to("d", "t"), kNone);

  fill("topic t", 512);
  EXPECT_EQ(commit_to("e", "t"), kInvalidCommitOffsetSize);
  EXPECT_EQ(commit_to("a", "t", 1), kNone);
  fill("topic t", 683);
  EXPECT_EQ(commit_to("b", "t", 1), kInvalidCommitOffsetSize);
  EXPECT_EQ(commit_to("b", "t", 0), kNone) << "it does not grow";
  EXPECT_EQ(commit_to("f", "u"), kNone);
  EXPECT_EQ(send(join("m")).error_code, kNone);
}

TEST_F(KafkaGroupLimits, TheGroupsOfOneUserStopNoOthersOnTheSameTopic) {
  may_read.user = "anna";
  EXPECT_EQ(commit_to("a", "t"), kNone);
  EXPECT_EQ(send(join("m")).error_code, kNone);
  may_read.user = "bert";
  EXPECT_EQ(commit_to("a", "u"), kNone);
  const std::size_t size_bytes = state.group_accounts().total_bytes();
  EXPECT_EQ(state.group_accounts().bytes_of("user anna"), size_bytes);
  State copy(GroupId(1));
  test::restore(copy, test::snapshot_of(state));
  EXPECT_EQ(copy.group_accounts().bytes_of("user anna"), size_bytes);

  fill("user anna", 512);
  EXPECT_EQ(commit_to("b", "t"), kNone);
  may_read.user = "anna";
  EXPECT_EQ(commit_to("c", "t"), kInvalidCommitOffsetSize);
  EXPECT_EQ(send(join("n")).error_code, kGroupMaxSizeReached);
  EXPECT_EQ(join_classic().error_code, kGroupMaxSizeReached);
  EXPECT_EQ(beat("m", ConsumerGroup::kLeaves).error_code, kNone);
  store(command::DeleteGroup{Term{}, "a"});
  EXPECT_EQ(state.group_accounts().bytes_of("user anna"), std::size_t{512} << 20);
}

TEST_F(KafkaGroupLimits, TheOldLimitsHoldUntilFormat3IsInTheLog) {
  const auto add = [&](const std::string& name) {
    return store(command::Commit{Term{}, name, {{GroupId(2), 1}}});
  };
  store(command::Adopt{"restored", 9});
  announce(2);
  fill("topic u", 257);
  EXPECT_EQ(add("first"), kInvalidCommitOffsetSize);
  fill("topic u", 0);
  for (std::size_t i = 0; i < State::kConsumerGroupsMax; ++i) add(std::to_string(i));
  EXPECT_EQ(add("more"), kGroupMaxSizeReached);
  announce(3);
  EXPECT_EQ(coordinator->warning(), "");
  fill("topic u", 257);
  EXPECT_EQ(add("more"), kNone);
  fill("topic u", 1024);
  EXPECT_EQ(add("last"), kInvalidCommitOffsetSize);
}

TEST(KafkaGroupAccounts, ManySmallAccountsGetAWarningBeforeTheLimit) {
  Accounts accounts(std::size_t{100} << 20);
  std::deque<Charge> charges;
  for (int i = 0; i < 75; ++i) {
    EXPECT_EQ(limit_warning(accounts, "they"), "");
    accounts.replace(charges.emplace_back(), {std::to_string(i), std::size_t{1} << 20});
  }
  EXPECT_EQ(limit_warning(accounts, "they"), "they take 75 MiB together, and only 25 MiB are free");
}

}  // namespace
}  // namespace sluice::kafka
