// The decisions of a node whose Redis has failed, beside a replica that only pretends.
#include "tools/listeners/redis/repair/repair.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/listener/lonely_host.h"
#include "tools/listeners/redis/log/hold.h"

namespace sluice::redis {
namespace {

using Kind = Note::Kind;

constexpr NodeId kOwn = LonelyHost::kNode;

struct SlowReplica final : AnyReplica {
  using AnyReplica::propose;
  Future<Result<Reply>> propose(std::span<const std::byte> command) override {
    notes.push_back(
        decode_note({reinterpret_cast<const char*>(command.data()), command.size()}).value());
    const Promise<Result<Reply>> promise;
    Future<Result<Reply>> future = promise.future();
    promise.set(Reply{Index(1), ""});
    return future;
  }
  void visit(bool, Visitor visitor) override {
    if (advances) state.applied_index = state.applied_index.next();
    visitor(timeouts-- > 0 ? fail(Errc::kTimeout) : Result<const StateMachine*>(nullptr));
  }
  Future<Result<Index>> snapshot() override { return Promise<Result<Index>>().future(); }
  ReplicaStatus status() const override { return state; }

  ReplicaStatus state;
  int timeouts = 0;
  bool advances = true;
  std::vector<Note> notes;
};

struct Nobody final : Machine::Events, Replies {
  void on_notice(const Notice&) override {}
  void on_server(const std::string&) override {}
  void on_leading(Term) override {}
  void on_takeover(Index, const Takeover&) override {}
  void on_promotion(Promotion) override {}
  void on_finding() override {}
  void on_end(const std::string&, bool) override {}
  void set(const LogEntry&, std::string_view) override {}
  LogPosition position() const override { return {}; }
};

class RedisRepair : public testing::Test {
 protected:
  RedisRepair() { machine.abandon(); }  // so it needs no Redis

  void apply(const std::string& bytes) {
    last = last.next();
    const LogEntry entry{.index = last, .term = Term(1), .data = std::as_bytes(std::span(bytes))};
    machine.apply({&entry, 1}, nobody);
  }

  LonelyHost host;
  SlowReplica replica;
  Nobody nobody;
  Alarms alarms{[](const Notice&) {}};
  Machine machine{{.node = kOwn, .takeover_id = 7}, nobody, alarms};
  Repair repair{{host, GroupId(1), kOwn, alarms, {}, [](const Notice&) {}, [] { return true; }}};
  Index last{};
};

TEST_F(RedisRepair, ReadsTheLogForAsLongAsItAdvances) {
  replica.timeouts = 3;
  replica.advances = false;
  EXPECT_FALSE(repair.on_cannot_apply(replica, machine, "why"));
  EXPECT_TRUE(replica.notes.empty());
  replica.advances = true;
  EXPECT_FALSE(repair.on_cannot_apply(replica, machine, "why"));
  ASSERT_EQ(replica.notes.size(), 1u);
  EXPECT_EQ(replica.notes[0].kind, Kind::kCannotApply);
}

TEST_F(RedisRepair, SkipsOnRequestButNotDuringAnImport) {
  replica.state.leader = kOwn;
  apply(encode(Note{.kind = Kind::kRecover}));
  EXPECT_TRUE(repair.on_cannot_apply(replica, machine, "why"));
  apply(encode(make_hold(9, {})));
  apply(encode(Note{.kind = Kind::kRecover}));
  EXPECT_FALSE(repair.on_cannot_apply(replica, machine, "why"));
  EXPECT_EQ(replica.notes.back().kind, Kind::kRecovered);
  EXPECT_TRUE(replica.notes.back().text.contains("import --abort"));
  apply(encode(make_release(9)));
  EXPECT_FALSE(machine.roster().is_held());
}

TEST(RedisRoster, CountsTheRoundsThatAFollowerMissesAfterItHasCaughtUp) {
  Roster roster(kOwn);
  roster.on_takeover({.id = 7, .term = 1, .node = 1}, Index(1));
  const auto pass = [&](std::uint64_t round) {
    roster.on_note({.kind = Kind::kDigest, .takeover = 7, .round = round}, Index(round + 1));
    return roster.missed_rounds();
  };
  EXPECT_EQ(pass(10), 0u);
  roster.on_caught_up(1);
  EXPECT_EQ(pass(20), 1u);
  EXPECT_EQ(pass(30), 2u);
  roster.on_fork(40);
  EXPECT_EQ(pass(40), 0u);
}

}  // namespace
}  // namespace sluice::redis
