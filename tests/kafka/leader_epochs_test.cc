// Leader epochs in the state, through restores, recoveries and snapshots.
#include "tools/listeners/kafka/state/leader_epochs.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tests/kafka/snapshot_bytes.h"
#include "tools/listeners/kafka/protocol/codec.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka::leader_epochs_test {

constexpr GroupId kLog{2}, kOtherLog{3};
constexpr std::uint64_t kSecondNs = 1'000'000'000, k2026Ns = 1'767'225'600 * kSecondNs;

void run(State& state, const Command& command, std::uint64_t time_ns = k2026Ns) {
  const std::string bytes = encode_command(command);
  EXPECT_EQ(state.apply({.index = Index(1), .data = slice_of(bytes), .time_ns = time_ns}).error,
            ErrorCode::kNone);
}

State upgraded_state() {
  State state(GroupId(1));
  run(state, command::Adopt{"first", 100});
  run(state, command::CreateTopic{"t", {}, {kLog, 2}, {}, TopicFormat::kNew});
  EXPECT_EQ(state.view().leader_epoch(), kNoLeaderEpoch);
  run(state, command::Announce{NodeId(1), {.host = "h", .format_max = 3}});
  EXPECT_EQ(state.view().leader_epoch(), kFirstLeaderEpoch);
  return state;
}

State restored(State state, const std::string& name, std::int64_t end, std::uint64_t time_ns) {
  const command::BeginEpoch begin{name, state.view().leader_epoch() + 1, {{kLog, end}}};
  run(state, begin, time_ns);
  run(state, command::Adopt{name, 100}, time_ns);
  run(state, begin, time_ns + 100 * kSecondNs);  // of a slow node
  return state;
}

std::int64_t end_of(const State& state, std::int32_t epoch) {
  return state.view().find("t")->cuts.at(kLog).end_of(epoch);
}

TEST(KafkaEpochs, EachRestoreOfOneBackupGetsAHigherEpoch) {
  const State backup = upgraded_state();
  const State first = restored(backup, "second", 5, k2026Ns);
  const State again = restored(backup, "third", 5, k2026Ns + kSecondNs);
  EXPECT_EQ(first.view().leader_epoch(), 731 * 86'400);
  EXPECT_GT(again.view().leader_epoch(), first.view().leader_epoch());
  EXPECT_EQ(end_of(again, first.view().leader_epoch()), 5);
  EXPECT_EQ(end_of(again, again.view().leader_epoch()), LogCuts::kNotCut);
}

TEST(KafkaEpochs, TheEpochRisesWithAnyClock) {
  State state = upgraded_state();
  for (const std::uint64_t time_ns :
       {std::uint64_t{0}, k2026Ns, k2026Ns - kSecondNs, ~std::uint64_t{0} / 2, k2026Ns}) {
    const std::int32_t before = state.view().leader_epoch();
    state = restored(state, std::to_string(before), 5, time_ns);
    EXPECT_GT(state.view().leader_epoch(), before);
  }
}

TEST(KafkaEpochs, AnEpochEndsAtTheLowestLaterCut) {
  State state = upgraded_state();
  std::vector<std::int32_t> epochs;
  for (const std::int64_t end : {10, 30, 20, 40}) {
    epochs.push_back(state.view().leader_epoch());
    state = restored(state, std::to_string(end), end, k2026Ns);
  }
  run(state, command::BeginEpoch{"", state.view().leader_epoch() + 1, {{kOtherLog, 0}}});
  run(state, command::BeginEpoch{"", state.view().leader_epoch() + 1});
  State copy(GroupId(1));
  test::restore(copy, test::snapshot_of(state));
  EXPECT_EQ(copy.view().leader_epoch(), state.view().leader_epoch());
  for (const State* const each : {&state, &copy}) {
    std::vector<std::int64_t> ends;
    for (const std::int32_t epoch : epochs) ends.push_back(end_of(*each, epoch));
    EXPECT_EQ(ends, (std::vector<std::int64_t>{10, 20, 20, 40}));
  }
}

TEST(KafkaEpochs, CommittedAndPendingOffsetsKeepTheirEpochsInASnapshot) {
  State state = upgraded_state();
  EXPECT_EQ(encode_command(command::Commit{{}, "g", {{kLog, 7, ""}}}).at(4), 1);
  run(state, command::Commit{{}, "g", {{kLog, 7, "", 1}}});
  run(state, command::Transact{command::InitTransactions{{}, "p", {}, 1000}});
  const ProducerName producer = state.transactions().find_id("p")->producer;
  run(state, command::Transact{command::AddPartitions{{}, "p", producer, {}}});
  run(state,
      command::Transact{command::AddOffsets{{}, "p", producer, "g", {{kOtherLog, 9, "", 1}}}});
  State copy(GroupId(1));
  test::restore(copy, test::snapshot_of(state));
  run(copy, command::Transact{command::EndTransaction{{}, "p", producer, true}});
  for (const GroupId log : {kLog, kOtherLog})
    EXPECT_EQ(copy.find_group("g")->offsets.at(log).leader_epoch, 1);
}

TEST(KafkaEpochs, TheCommandHasFormat3AndAPartitionKeepsFewCuts) {
  EXPECT_EQ(encode_command(command::BeginEpoch{}).at(4), 3);
  LogCuts cuts;
  for (std::int32_t epoch = 2; epoch < 100; ++epoch) cuts.add({epoch, epoch});
  EXPECT_EQ(cuts.all().size(), LogCuts::kCountMax);
  EXPECT_EQ(cuts.end_of(98), 99);
}

}  // namespace sluice::kafka::leader_epochs_test
