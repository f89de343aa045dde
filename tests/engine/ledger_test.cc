// The rules and the bytes of an offsets group, without a cluster.
#include "engine/session/ledger.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <utility>
#include <vector>

#include "engine/session/checkpoints.h"
#include "engine/session/plan.h"

namespace sluice::session {
namespace {

using enum Record::Kind;

std::span<const std::byte> raw(const std::string& text) { return std::as_bytes(std::span(text)); }

std::string from_hex(std::string_view hex) {
  std::string bytes;
  for (std::size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  }
  return bytes;
}

std::vector<GroupId> first_logs(std::uint32_t count) {
  std::vector<GroupId> logs;
  for (std::uint32_t i = 0; i < count; ++i) logs.emplace_back(i);
  return logs;
}

/// What consumers of 0.5.0 plan, if none is alone.
std::map<GroupId, MemberId> plan_of_0_5(const Team& team) {
  std::map<GroupId, MemberId> owners;
  std::map<MemberId, std::size_t> loads;
  const auto least_loaded = [&](GroupId log) {
    MemberId best = 0;
    for (const auto& [id, member] : team.members) {
      if (member.wants(log) && (best == 0 || loads[id] < loads[best])) best = id;
    }
    return best;
  };
  for (const auto& [log, place] : team.places) {
    if (place.owner != 0) ++loads[owners[log] = place.owner];
  }
  for (const auto& [log, place] : team.places) {
    if (place.owner == 0) ++loads[owners[log] = least_loaded(log)];
  }
  for (std::size_t level = owners.size(); level > 1; --level) {
    for (auto& [log, owner] : owners) {
      if (loads[owner] < level) continue;
      const MemberId best = least_loaded(log);
      if (loads[best] + 1 >= loads[owner]) continue;
      --loads[owner];
      ++loads[owner = best];
    }
  }
  return owners;
}

class LedgerTest : public testing::Test {
 protected:
  Errc apply(const Record& record) { return ledger_.apply(record, index_ = index_.next()); }
  const Team& team() const { return ledger_.team(""); }

  /// All members follow their plans. Returns the number of logs that were taken from an owner.
  std::size_t settle() {
    std::size_t moves = 0;
    for (Index before; std::exchange(before, index_) != index_;) {
      for (const auto& [log, owner] : plan_owners(team())) {
        const Team::Place place = team().places.at(log);
        if (place.owner == owner) continue;
        moves += place.owner != 0;
        apply({.kind = place.owner == 0 ? kClaim : kRelease,
               .member = place.owner == 0 ? owner : place.owner,
               .logs = {log},
               .token = place.token});
      }
    }
    return moves;
  }

  Ledger ledger_;
  Index index_;
  const std::vector<GroupId> one_ = first_logs(1);
};

TEST_F(LedgerTest, OnlyTheOwnerCommitsAndOnlyWithItsNewestToken) {
  for (const MemberId id : {1u, 2u}) apply({.kind = kJoin, .member = id, .logs = one_});
  for (const MemberId id : {1u, 2u}) apply({.kind = kClaim, .member = id, .logs = one_});
  const auto commit = [&](MemberId id, std::uint64_t token, std::uint64_t next) {
    return apply(
        {.kind = kCommit, .member = id, .logs = one_, .token = token, .index = Index(next)});
  };
  EXPECT_EQ(commit(1, 3, 10), Errc::kOk);
  EXPECT_EQ(commit(2, 3, 11), Errc::kFenced);
  apply({.kind = kRelease, .member = 1, .logs = one_, .token = 3});
  apply({.kind = kClaim, .member = 1, .logs = one_});
  EXPECT_EQ(commit(1, 3, 12), Errc::kFenced);
  EXPECT_EQ(team().places.at(GroupId(0)), (Team::Place{1, 8, Index(10)}));
}

TEST_F(LedgerTest, AMemberThatSpokeMeanwhileDoesNotExpire) {
  for (const MemberId id : {1u, 2u}) apply({.kind = kJoin, .member = id, .logs = one_});
  apply({.kind = kBeat, .member = 1});
  EXPECT_EQ(apply({.kind = kExpire, .member = 2, .other = 1, .index = Index(1)}), Errc::kFenced);
  EXPECT_EQ(apply({.kind = kExpire, .member = 2, .other = 1, .index = Index(3)}), Errc::kOk);
  EXPECT_EQ(apply({.kind = kExpire, .member = 1, .other = 2, .index = Index(5)}), Errc::kOk)
      << "anybody may, or dead members could fill the ledger for good";
}

TEST_F(LedgerTest, ANewMemberGetsItsShareAndNoOtherLogMoves) {
  for (MemberId count = 1; count <= 9; ++count) {
    apply({.kind = kJoin, .member = count * 7 % 10, .logs = first_logs(23)});
    EXPECT_EQ(settle(), count == 1 ? 0 : 23 / count) << count;
    std::map<MemberId, std::size_t> loads;
    for (const auto& [log, place] : team().places) ++loads[place.owner];
    for (const auto& [id, member] : team().members) EXPECT_LE(loads[id] - 23 / count, 1u);
  }
}

TEST_F(LedgerTest, SevenNewMembersGetEqualSharesOfAThousandLogs) {
  apply({.kind = kJoin, .member = 1, .logs = first_logs(1000)});
  apply({.kind = kClaim, .member = 1, .logs = first_logs(1000)});
  for (MemberId id = 2; id <= 8; ++id)
    apply({.kind = kJoin, .member = id, .logs = first_logs(1000)});
  const Plan::Share first = Plan(team()).shares.at(1);
  EXPECT_EQ(first.owned.size(), 1000u);
  EXPECT_EQ(first.leaving, first_logs(875)) << "as in the plan of 0.5.0";
  EXPECT_EQ(settle(), 875u);
  for (const auto& [id, share] : Plan(team()).shares) EXPECT_EQ(share.owned.size(), 125u) << id;
}

TEST_F(LedgerTest, AMemberGivesWhatOthersWantAndKeepsTheRest) {
  apply({.kind = kJoin, .member = 1, .logs = first_logs(10)});
  apply({.kind = kClaim, .member = 1, .logs = first_logs(10)});
  const std::vector<GroupId> wanted{GroupId(7), GroupId(9)};
  apply({.kind = kJoin, .member = 2, .logs = wanted});
  EXPECT_EQ(Plan(team()).shares.at(1).leaving, wanted);
}

// Otherwise two consumers of different versions can each wait for the other to claim a log.
TEST_F(LedgerTest, MembersThatWantDifferentLogsGetThePlanOfTheLastRelease) {
  for (unsigned seed = 0; seed < 3000; ++seed) {
    std::mt19937 random(seed);
    ledger_ = {};
    const MemberId members = 2 + random() % 4;
    for (MemberId id = 1; id <= members; ++id) {
      std::vector<GroupId> logs = first_logs(static_cast<std::uint32_t>(1 + random() % 24));
      logs.erase(logs.begin(), logs.begin() + static_cast<int>(random() % logs.size()));
      ASSERT_EQ(apply({.kind = kJoin, .member = id, .logs = logs}), Errc::kOk);
      std::erase_if(
          logs, [&](GroupId log) { return team().places.at(log).owner != 0 || random() % 3 == 0; });
      apply({.kind = kClaim, .member = id, .logs = logs});
    }
    ASSERT_TRUE(plan_owners(team()) == plan_of_0_5(team())) << "seed " << seed;
  }
}

TEST_F(LedgerTest, AnyRecordsLeaveAStateThatACheckpointHoldsAndThatSettles) {
  std::mt19937 random(1);
  for (int i = 0; i < 3000; ++i) {
    Record record{.kind = static_cast<Record::Kind>(1 + random() % (i % 20 == 0 ? 8 : 7)),
                  .member = random() % 5,
                  .alone = random() % 4 == 0,
                  .other = random() % 5,
                  .token = index_.value() - random() % 4,
                  .index = index_ - random() % 4};
    for (const GroupId log : first_logs(6)) {
      if (random() % 2 == 0) record.logs.push_back(log);
    }
    ASSERT_TRUE(Record::decode(raw(record.encode())) == record);
    apply(record);
    ASSERT_TRUE(Ledger::decode(raw(ledger_.encode())) == ledger_);  // it checks the invariants
    if (i % 10 != 0) continue;
    (void)settle();
    for (const auto& [id, member] : team().members) {
      for (const GroupId log : member.logs) ASSERT_NE(team().places.at(log).owner, 0u);
    }
  }
}

TEST_F(LedgerTest, AFullLedgerRefusesNewNamesFirst) {
  Record join{.kind = kJoin, .member = 1, .logs = first_logs(1024)};
  while (apply(join) == Errc::kOk) join.name += 'x';
  EXPECT_EQ(join.name.size(), 16u);
  EXPECT_EQ(apply({.kind = kJoin, .member = 2, .logs = join.logs}), Errc::kOk);
}

TEST_F(LedgerTest, OnlyAWholeCheckpointCounts) {
  apply({.kind = kJoin, .member = 1, .logs = first_logs(1024)});
  const auto whole = split_checkpoint(ledger_, Index(7), 1);
  const auto broken = split_checkpoint(ledger_, Index(8), 2);
  ASSERT_GT(whole.size(), 2u);
  CheckpointReader reader;
  for (std::size_t i = 0; i < whole.size(); ++i) {
    EXPECT_LT(whole[i].encode().size(), 3900u);
    EXPECT_FALSE(i != 1 && reader.take(broken[i]));
    const auto checkpoint = reader.take(whole[i]);
    ASSERT_EQ(checkpoint.has_value(), i + 1 == whole.size());
    EXPECT_TRUE(!checkpoint || (checkpoint->ledger == ledger_ && checkpoint->index == Index(7)));
  }
}

TEST_F(LedgerTest, StoredBytesOpenForEver) {
  const Record record{kJoin, 2, "mail", 3, {GroupId(4)}, true, 5, 6, 7, Index(8), 9, 10, "x"};
  apply(record);
  apply({.kind = kCommit,
         .name = "mail",
         .member = 3,
         .logs = record.logs,
         .token = 1,
         .index = Index(9)});
  EXPECT_TRUE(Record::decode(raw(from_hex(
                  "28000000534c4f4600001e00480006002000080028000c0007001000300038004000140018001c00"
                  "1e00000000000101500000004400000005000000090000000a0000002c0000000200000000000000"
                  "03000000000000000600000000000000070000000000000008000000000000000100000078000000"
                  "0100000004000000040000006d61696c"))) == record);
  EXPECT_TRUE(Ledger::decode(raw(from_hex(
                  "100000000000000000000600080004000600000004000000010000001000000000000a0010000400"
                  "08000c000a000000800000003c0000000400000001000000100000000c0020000400080010001800"
                  "0c000000040000000300000000000000010000000000000009000000000000000100000014000000"
                  "00000e0020001000080007000c0018000e0000000000000118000000050000000300000000000000"
                  "02000000000000000100000004000000040000006d61696c"))) == ledger_);
  const Record newer{.kind = static_cast<Record::Kind>(200)};
  EXPECT_EQ(Record::decode(raw(newer.encode())).error(), Errc::kBadVersion);
  EXPECT_EQ(Record::decode(raw("somebody's data")).error(), Errc::kBadMagic);
  EXPECT_EQ(Record::decode(raw(record.encode().substr(0, 40))).error(), Errc::kBadContent);
}

/// A session of 0.5.0 passes over the drops.
TEST(LedgerOfDeletedLogs, OlderSessionsAreStoppedBeforeTheirVerdictsDiffer) {
  constexpr std::uint32_t kLogsInRound = 256;
  Ledger ledger, older;
  Index index;
  const auto apply = [&](const Record& record) {
    index = index.next();
    const Errc verdict = ledger.apply(record, index);
    if (!record.drops_logs()) {
      ASSERT_EQ(older.apply(record, index), verdict);
    }
  };
  std::uint32_t joined = 0;
  while (!ledger.must_stop_older() && !HasFailure()) {
    std::vector<GroupId> logs;
    while (logs.size() < kLogsInRound) logs.emplace_back(joined++);
    const std::string name = std::to_string(joined);
    apply({.kind = kJoin, .name = name, .member = 1, .logs = logs});
    apply({.kind = kLeave, .name = name, .member = 1});
    apply({.kind = kBeat, .logs = logs});
    ledger = Ledger::decode(raw(ledger.encode())).value();
  }
  EXPECT_GT(joined, 30'000u);
  ledger.apply({.kind = kStopOlder}, index.next());
  EXPECT_FALSE(ledger.must_stop_older());
}

TEST(LedgerOfDeletedLogs, OffsetsGoUnlessAConsumerMayStillUseThem) {
  constexpr std::uint64_t kLaterNs = 2 * 3'600'000'000'000;
  const std::vector<GroupId> logs = first_logs(2), deleted = first_logs(1);
  Ledger ledger;
  ledger.apply({.kind = kJoin, .name = "left", .member = 1, .logs = logs}, Index(1));
  ledger.apply({.kind = kLeave, .name = "left", .member = 1}, Index(2));
  ledger.apply({.kind = kJoin, .name = "crashed", .member = 2, .logs = deleted, .alone = true},
               Index(3));
  ledger.apply({.kind = kJoin, .name = "shares", .member = 3, .logs = logs}, Index(4));
  EXPECT_EQ(ledger.unused_logs(0), logs);
  ledger.apply({.kind = kBeat, .logs = deleted}, Index(5));
  EXPECT_EQ(ledger.team("left").places.size(), 1u);
  EXPECT_EQ(ledger.teams().size(), 3u);
  ledger.apply({.kind = kBeat, .logs = deleted}, Index(6), kLaterNs);
  EXPECT_FALSE(ledger.teams().contains("crashed"));
  EXPECT_EQ(ledger.team("shares").places.size(), 2u);
  EXPECT_EQ(Ledger::decode(raw(ledger.encode())), ledger);
  ledger.apply({.kind = kBeat, .logs = logs}, Index(7), kLaterNs);
  EXPECT_TRUE(ledger.teams().empty());
}

}  // namespace
}  // namespace sluice::session
