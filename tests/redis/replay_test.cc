// The check of a replay against the digests in the log, and the wait for the first comparison.
#include "tools/listeners/redis/log/replay.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/redis/log/roster.h"

namespace sluice::redis::replay_test {
namespace {

using Kind = Note::Kind;

class RedisReplay : public testing::Test, protected Replay::Redis {
 protected:
  void feed(std::string_view bytes) override { got += bytes; }
  void check(const Replay::Round& at) override {
    got += '<' + (at.digest ? std::to_string(*at.digest) : "?") + '>';
  }

  void stream(std::string_view bytes) { replay.on_stream(bytes, *this); }
  void prepare() { replay.on_note({.kind = Kind::kPrepare}, *this); }
  void fork(std::uint64_t offset) {
    replay.on_note({.kind = Kind::kFork, .round = ++round, .offset = offset}, *this);
  }
  void digest() { replay.on_note({.kind = Kind::kDigest, .round = round, .value = round}, *this); }
  void whole_round(std::uint64_t offset) {
    prepare();
    fork(offset);
    digest();
  }
  const std::string& flushed() {
    replay.flush(*this);
    return got;
  }

  Replay replay{100, 8};
  std::uint64_t round = 0;  // also its digest
  std::string got;
};

TEST_F(RedisReplay, HoldsNothingWithoutARound) {
  stream("abc");
  EXPECT_EQ(got, "abc");
}

TEST_F(RedisReplay, ChecksOnlyTheLastRoundAndExactlyAtItsOffset) {
  stream("ab");
  whole_round(102);
  stream("cd");
  prepare();
  stream("ef");
  fork(105);
  digest();
  stream("g");
  EXPECT_EQ(got, "abcde");
  EXPECT_EQ(flushed(), "abcde<2>fg");
}

TEST_F(RedisReplay, KeepsARoundUntilTheLogHasTheDigestAndTheOffsetOfALaterOne) {
  stream("a");
  whole_round(101);
  stream("b");
  prepare();
  fork(102);
  whole_round(104);
  stream("c");
  EXPECT_EQ(flushed(), "a<1>bc");
}

TEST_F(RedisReplay, WaitsForAnOffsetThatComesAfterItsDigest) {
  whole_round(102);
  stream("abc");
  EXPECT_EQ(flushed(), "ab<1>c");
}

TEST_F(RedisReplay, DoesNotCheckAnOffsetThatATakeoverHasCutOff) {
  whole_round(102);
  stream("a");
  replay.drop_open_rounds();
  stream("bc");
  EXPECT_EQ(flushed(), "abc");
}

TEST_F(RedisReplay, SkipsARoundThatFailedOrLiesBeforeItsSnapshot) {
  whole_round(0);
  whole_round(99);
  stream("a");
  EXPECT_EQ(flushed(), "a");
}

TEST_F(RedisReplay, ChecksEarlyInsteadOfHoldingMoreThanItsLimit) {
  stream("a");
  prepare();
  fork(101);
  stream("bcdefghi");
  EXPECT_EQ(got, "a");
  stream("j");
  EXPECT_EQ(got, "a<?>bcdefghij");
  prepare();
  stream("klmnopqrs");
  EXPECT_EQ(replay.held_bytes(), 0u);
}

class RedisRebuilt : public testing::Test {
 protected:
  static constexpr std::uint32_t kOwn = 2, kPrimary = 1;

  RedisRebuilt() { take_over(kPrimary); }
  void take_over(std::uint32_t node) {
    last = last.next();
    roster.on_takeover({.id = 7, .term = 1, .node = node}, last);
  }
  void note(const Note& note) { roster.on_note(note, last = last.next()); }

  Roster roster{NodeId(kOwn)};
  Index last{};
};

TEST_F(RedisRebuilt, DiffersFromALoggedDigestAndDoesNotTakeOverBeforeItKnows) {
  roster.on_check({.number = 5, .offset = 10, .digest = 1});
  roster.on_caught_up(10);
  EXPECT_FALSE(roster.may_take_over({}, /*is_overdue=*/true));
  roster.on_checked(5, 2);
  EXPECT_TRUE(roster.differs());
  EXPECT_FALSE(roster.is_compared());
  EXPECT_TRUE(roster.may_take_over({}, /*is_overdue=*/false));
}

TEST_F(RedisRebuilt, TakesADigestThatFollowsItsCheck) {
  roster.on_check({.number = 5, .offset = 10});
  roster.on_checked(5, 2);
  note({.kind = Kind::kDigest, .takeover = 7, .round = 5, .value = 1});
  roster.on_caught_up(20);
  EXPECT_TRUE(roster.differs());
}

TEST_F(RedisRebuilt, IsJudgedByItsLastCheck) {
  roster.on_check({.number = 5, .offset = 10, .digest = 1});
  roster.on_checked(5, 2);
  roster.on_check({.number = 6, .offset = 20, .digest = 3});
  roster.on_caught_up(20);
  roster.on_checked(6, 3);
  EXPECT_FALSE(roster.differs());
  EXPECT_TRUE(roster.is_compared());
}

TEST_F(RedisRebuilt, MayTakeOverAfterACheckThatFailed) {
  roster.on_check({.number = 5, .offset = 10, .digest = 1});
  roster.on_caught_up(10);
  roster.on_checked(5, std::nullopt);
  EXPECT_TRUE(roster.may_take_over({}, /*is_overdue=*/false));
  EXPECT_FALSE(roster.differs() || roster.is_compared());
}

TEST_F(RedisRebuilt, NeedsARoundForTheWritesAfterItsCheck) {
  roster.on_check({.number = 5, .offset = 10, .digest = 1});
  roster.on_checked(5, 1);
  roster.on_caught_up(11);
  EXPECT_FALSE(roster.is_compared());
  roster.on_fork(6);
  roster.on_own_digest(6, 2);
  note({.kind = Kind::kDigest, .takeover = 7, .round = 6, .value = 2});
  EXPECT_TRUE(roster.is_compared());
}

TEST_F(RedisRebuilt, TrustsOnlyThisPrimarysAnswerToItsOwnWish) {
  const Note wish{.kind = Kind::kSound, .node = kOwn, .value = 1};
  const Note answer{.kind = Kind::kAnswer, .node = kPrimary, .value = 1};
  note(wish);
  note(answer);
  roster.on_caught_up(10);
  EXPECT_FALSE(roster.has_hurried());
  note(wish);
  note({.kind = Kind::kAnswer, .node = 3, .value = 1});
  EXPECT_EQ(roster.gets_round(), std::nullopt);
  note(answer);
  EXPECT_EQ(roster.gets_round(), true);
  take_over(3);
  EXPECT_FALSE(roster.has_hurried());
  EXPECT_EQ(roster.gets_round(), std::nullopt);
}

TEST_F(RedisRebuilt, ThePrimaryAnswersEachWishAndEachChangeOfItsAnswer) {
  take_over(kOwn);
  note({.kind = Kind::kSound, .node = 3});
  EXPECT_FALSE(roster.must_answer(true));
  note({.kind = Kind::kSound, .node = 3, .value = 1});
  EXPECT_TRUE(roster.must_answer(true));
  note({.kind = Kind::kAnswer, .node = kOwn, .value = 1});
  EXPECT_FALSE(roster.must_answer(true));
  EXPECT_TRUE(roster.must_answer(false));
}

}  // namespace
}  // namespace sluice::redis::replay_test
