// engine/shard: old copies of a directory, and second clusters.
#include "engine/shard/cluster/admission.h"

#include <gtest/gtest.h>

#include "engine/shard/cluster/doubt.h"
#include "wire/cluster_identity.h"

namespace sluice::shard {
namespace {

using storage::AdmissionRecord;
using storage::Incarnation;

/// A process on a directory. `disk` is its file.
struct AdmittedProcess {
  explicit AdmittedProcess(AdmissionRecord& file, DirectoryId directory = {1, 2}) : disk(file) {
    node.open(storage::decode_admission(storage::encode_admission(disk)).value(), directory, 2);
  }
  void store() {
    disk = node.begin_write();
    node.end_write(true);
  }
  Incarnation advance(std::uint64_t wall_ms, std::optional<std::uint64_t> nonce = {}) {
    node.advance(wall_ms, nonce);
    store();
    return node.announced();
  }

  AdmissionRecord& disk;
  NodeAdmission node;
};

TEST(Incarnations, ADirectoryKnowsItsOwnHistory) {
  AdmissionRecord disk;
  std::vector<Incarnation> all;
  for (std::uint64_t start = 1; start <= 2 * AdmissionRecord::kRunsMax; ++start) {
    AdmittedProcess process(disk);
    all.push_back(process.advance(start % 7 * 1000, start));  // the clock jumps both ways
    all.push_back(process.advance(0));
  }
  AdmittedProcess process(disk);
  for (const Incarnation& one : all) EXPECT_FALSE(process.node.judge(one));
  EXPECT_EQ(disk.runs.size(), AdmissionRecord::kRunsMax);
}

TEST(Incarnations, NoneIsAnnouncedBeforeItIsDurable) {
  AdmissionRecord disk;
  AdmittedProcess process(disk);
  const Incarnation first = process.advance(100, 1);
  process.node.advance(200, {});
  (void)process.node.begin_write();
  EXPECT_EQ(process.node.announced(), first);
  process.node.end_write(false);
  EXPECT_EQ(process.node.announced(), first);
  EXPECT_EQ(process.node.due(), NodeAdmission::Due::kNow);
}

TEST(Incarnations, ACopyIsRolledBackUntilAllShardsHaveCaughtUp) {
  AdmissionRecord disk;
  AdmittedProcess original(disk);
  original.advance(100, 1);
  AdmissionRecord copy = disk;
  const Incarnation lost = original.advance(200);

  AdmittedProcess first(copy);
  EXPECT_TRUE(first.node.judge(lost));
  EXPECT_EQ(first.advance(300, 2).count, 0u) << "the witness must keep its evidence";
  AdmittedProcess second(copy);
  second.node.note_caught_up(0);
  EXPECT_TRUE(second.node.is_rolled_back());
  EXPECT_FALSE(second.node.judge(lost));
  second.node.note_caught_up(0);
  EXPECT_GT(second.advance(0, 3).count, lost.count);
  EXPECT_FALSE(AdmittedProcess(copy).node.judge(lost));
  EXPECT_FALSE(copy.may_have_lost);
}

TEST(Incarnations, ACopyThatHasOvertakenItsOriginalMayHaveLostEntries) {
  AdmissionRecord disk;
  AdmittedProcess original(disk);
  original.advance(100, 1);
  AdmissionRecord copy = disk;
  const Incarnation lost = original.advance(200);
  AdmittedProcess process(copy);
  process.advance(300, 2);
  EXPECT_TRUE(process.node.judge(lost));
  EXPECT_TRUE(process.node.record().may_have_lost);
}

TEST(Incarnations, AClockThatWentBackHidesNoLoss) {
  AdmissionRecord disk;
  AdmittedProcess original(disk);
  original.advance(100, 1);
  const AdmissionRecord copy = disk;
  const Incarnation of_same_run = original.advance(900);
  const Incarnation of_later_run = AdmittedProcess(disk).advance(1000, 2);

  disk = copy;
  AdmittedProcess running(disk);
  running.advance(110, 3);
  AdmittedProcess restarted(disk);
  EXPECT_TRUE(running.node.judge(of_later_run));
  EXPECT_TRUE(running.node.record().may_have_lost);
  EXPECT_TRUE(restarted.node.judge(of_same_run));
  EXPECT_TRUE(restarted.node.record().may_have_lost);
}

TEST(Incarnations, EvidenceAboutAnotherDirectoryDoesNotCount) {
  AdmissionRecord disk, empty;
  const Incarnation other = AdmittedProcess(disk).advance(100, 1);
  EXPECT_FALSE(AdmittedProcess(empty, {3, 4}).node.judge(other));
}

TEST(Incarnations, AWitnessRemembersAfterARestart) {
  AdmissionRecord disk;
  AdmittedProcess witness(disk);
  witness.node.witness(NodeId(3), {5, 6, 7});
  EXPECT_EQ(witness.node.due(), NodeAdmission::Due::kNow);
  witness.store();
  EXPECT_EQ(AdmittedProcess(disk).node.witnessed(NodeId(3)), (Incarnation{5, 6, 7}));
}

TEST(Acknowledged, EntriesAreMissingOnlyUpToTheTermOfTheirLeader) {
  const wire::Acknowledged acknowledged(/*term=*/5, /*index=*/100, 0, 0);
  EXPECT_FALSE(lacks_acknowledged(Term(5), Index(100), acknowledged));
  EXPECT_TRUE(lacks_acknowledged(Term(5), Index(99), acknowledged));
  EXPECT_TRUE(lacks_acknowledged(Term(4), Index(100), acknowledged));
  EXPECT_FALSE(lacks_acknowledged(Term(6), Index(99), acknowledged));
}

TEST(SecondCluster, OnlyTheYoungerOneGivesWayToAMajority) {
  using enum SecondCluster::Verdict;
  SecondCluster meeting{.founded_ms = 200, .other_founded_ms = 100, .other_has_majority = true};
  EXPECT_EQ(meeting.verdict(), kBar);
  for (const std::uint64_t other_founded_ms : {0u, 200u, 300u}) {
    SecondCluster older = meeting;
    older.other_founded_ms = other_founded_ms;
    EXPECT_EQ(older.verdict(), kRefuse);
  }
  meeting.is_configured = true;
  EXPECT_EQ(meeting.verdict(), kRefuse);
}

TEST(SecondCluster, HavingSeenTheFoundingCountsOnlyIfAnAgeIsNotKnown) {
  using enum SecondCluster::Verdict;
  SecondCluster meeting{
      .began_here = true, .founded_ms = 100, .other_founded_ms = 200, .other_has_majority = true};
  EXPECT_EQ(meeting.verdict(), kRefuse);
  meeting.other_founded_ms = 0;
  EXPECT_EQ(meeting.verdict(), kBar);
}

TEST(SecondCluster, AClusterThatHasGrownIsOlderThanANewOneWithAWrongClock) {
  const SecondCluster meeting{.began_here = true,
                              .founded_ms = 100,
                              .other_founded_ms = 200,
                              .other_has_majority = true,
                              .other_has_grown = true};
  EXPECT_EQ(meeting.verdict(), SecondCluster::Verdict::kBar);
}

TEST(Doubt, ALogWithTooFewVotersWaitsForABetterOneAndAKnownCopyForEver) {
  Config config;
  const group::Members members{.self = NodeId(1), .voters = {NodeId(1), NodeId(2)}};
  raft::Raft raft({.self = NodeId(1), .voters = {NodeId(1)}}, {}, raft::LogView{});
  raft.doubt(/*abstain=*/false);
  raft.on_term_bound(Term(1));
  Doubt doubt(config, members);
  const auto is_held_after = [&](const Doubt::Facts& facts, std::uint64_t ticks) {
    doubt.tick(facts, ticks);
    raft.on_suspicion(doubt.suspicion(), /*was_placed=*/false);
    return raft.eligibility() == raft::Eligibility::kOutdated;
  };
  const auto is_held_after_a_wait = [&](const Doubt::Facts& facts) {
    doubt.on_members();
    EXPECT_TRUE(is_held_after(facts, 1));
    return is_held_after(facts, Doubt::kPatienceTimeouts * election_ticks(config));
  };
  EXPECT_FALSE(is_held_after_a_wait({.rejoins = true, .may_elect = true}));
  EXPECT_TRUE(is_held_after_a_wait({.rejoins = true, .may_elect = false}));
  EXPECT_TRUE(is_held_after_a_wait({.rejoins = true, .is_copy = true, .may_elect = true}));
  config.accept_data_loss = true;
  EXPECT_FALSE(is_held_after_a_wait({.rejoins = true, .is_copy = true, .may_elect = true}));
}

TEST(Doubt, TheVoteForARemovedNodeWaitsForABetterLogEvenIfALossIsAccepted) {
  Config config;
  const group::Members members{.self = NodeId(1), .voters = {NodeId(1), NodeId(3)}};
  Doubt doubt(config, members);
  const auto votes_for = [&](std::uint32_t node) {
    raft::Raft raft({.self = NodeId(1), .voters = {NodeId(1), NodeId(2)}}, {}, raft::LogView{});
    raft.on_suspicion(doubt.suspicion(), /*was_placed=*/false);
    raft.step(NodeId(node), raft::VoteRequest{.term = Term(2)});
    return raft.hard_state().vote == NodeId(node);
  };
  const Doubt::Facts copy{.rejoins = true, .is_copy = true, .may_elect = true};
  config.accept_data_loss = true;
  doubt.tick(copy, 1);
  EXPECT_TRUE(votes_for(3));
  EXPECT_FALSE(votes_for(2));
  doubt.tick(copy, Doubt::kPatienceTimeouts * election_ticks(config));
  EXPECT_TRUE(votes_for(2));
  config.accept_data_loss = false;
  doubt.tick(copy, 1);
  EXPECT_FALSE(votes_for(2));
}

TEST(SecondCluster, ALeftoverKeepsOnlyANewSoleVoterDown) {
  using enum SecondCluster::Verdict;
  SecondCluster meeting{.founded_ms = 200, .other_founded_ms = 100, .other_has_grown = true};
  EXPECT_EQ(meeting.verdict(), kRefuse);
  meeting.began_here = true;
  EXPECT_EQ(meeting.verdict(), kStop);
  meeting.is_sole_voter = true;
  EXPECT_EQ(meeting.verdict(), kBar);
  meeting.is_restored = true;
  EXPECT_EQ(meeting.verdict(), kRefuse);
}

TEST(AdmissionFile, EachChangedOrMissingByteIsFound) {
  const AdmissionRecord record{1, 2, true, true, false, 3, {{4, 5}}, {{NodeId(6), {7, 8, 9}}}};
  const std::vector<std::byte> bytes = storage::encode_admission(record);
  EXPECT_EQ(storage::decode_admission(bytes), record);
  const std::vector<std::uint64_t> golden = {0x144554C53, 1, 2, 5, 3, 1, 1, 4, 5, 6, 7, 8, 9};
  EXPECT_TRUE(std::ranges::equal(std::span(bytes).first(bytes.size() - 8),
                                 std::as_bytes(std::span(golden))));
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    std::vector<std::byte> changed = bytes;
    changed[i] ^= std::byte{1};
    EXPECT_FALSE(storage::decode_admission(changed));
    EXPECT_FALSE(storage::decode_admission(std::span(bytes).first(i)));
  }
}

TEST(ClusterIdentity, HasSixteenDigits) {
  EXPECT_EQ(cluster_identity_text(0xAB), "00000000000000ab");
  EXPECT_EQ(parse_cluster_identity("FfffFFFFffffFFFF"), ~std::uint64_t{0});
  for (const char* text : {"", "ab", "00000000000000ag", "0x000000000000ab", "-00000000000000a"}) {
    EXPECT_EQ(parse_cluster_identity(text), 0u) << text;
  }
}

}  // namespace
}  // namespace sluice::shard
