// The bytes of entries and snapshots, and the rules that the simulations do not reach.
#include <gtest/gtest.h>

#include "tests/redis/stream_model.h"
#include "tools/listeners/redis/log/cutter.h"
#include "tools/listeners/redis/log/rounds.h"

namespace sluice::redis::test {
namespace {

using namespace std::string_literals;
using enum Ledger::Outcome;

const Claim kClaim{7, 2, 3, 16, 5, true, "r", "h:1"};

struct RedisLedger : testing::Test {
  Ledger::Outcome apply(const auto& content) {
    return ledger.apply(entry_of(++index, Term(2), encode(content)), redis);
  }
  Ledger ledger;
  ModelRedis redis;
  std::uint64_t index = 0;
};

TEST(RedisEntry, HasTheseBytesAndRefusesCutsAndOtherVersions) {
  const std::string claim =
      "\1\1\7\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\20\0\0\0\5\0\0\0\0\0\0\0\1\1\0\0\0r\3\0\0\0h:1"s;
  const std::string piece = "\1\2\7\0\0\0\0\0\0\0\11\0\0\0\0\0\0\0\1x"s;
  EXPECT_EQ(encode(kClaim), claim);
  EXPECT_EQ(encode(Piece{7, 9, true, "x"}), piece);
  for (const std::string& bytes : {claim, piece}) {
    for (std::size_t at = 0; at < bytes.size(); ++at) {
      EXPECT_FALSE(decode_entry(bytes.substr(0, at))) << at;
      std::string changed = bytes;
      changed[at] ^= 0x40;
      if (const auto decoded = decode_entry(changed)) {
        EXPECT_GE(at, 2u);
        EXPECT_EQ(std::visit([](const auto& one) { return encode(one); }, *decoded), changed);
      }
    }
  }
  EXPECT_EQ(std::get<Claim>(decode_entry(claim).value()), kClaim);
}

TEST_F(RedisLedger, AnImportTakesEffectWithItsLastPieceAlsoAcrossASnapshot) {
  apply(kClaim);
  EXPECT_EQ(apply(Piece{1, 0, false, "given up", true}), kAccepted);
  EXPECT_EQ(apply(Piece{2, 0, false, "fi", true}), kAccepted);
  EXPECT_EQ(apply(Piece{1, 2, true, "other", true}), kRefused);
  EXPECT_EQ(apply(Piece{2, 3, true, "hole", true}), kRefused);
  EXPECT_EQ(redis.data, "");
  ledger = restore(snapshot_of(ledger, {}, ""), redis);
  EXPECT_EQ(apply(Piece{2, 2, true, "le", true}), kImported);
  EXPECT_EQ(redis.data, "file");
  EXPECT_EQ(apply(Piece{7, ledger.offset(), true, "from the empty primary"}), kRefused);
  EXPECT_EQ(apply(Piece{3, 0, true, "second", true}), kRefused);
}

TEST_F(RedisLedger, AWriteEndsAnImport) {
  apply(kClaim);
  apply(Piece{1, 0, false, "fi", true});
  EXPECT_EQ(apply(Piece{7, 0, false, "se"}), kAccepted);
  EXPECT_EQ(apply(Piece{1, 2, true, "le", true}), kRefused);
  EXPECT_EQ(apply(Piece{2, 0, true, "file", true}), kRefused);
  apply(Piece{7, 2, true, "t1"});
  EXPECT_EQ(redis.data, "set1");
}

TEST_F(RedisLedger, ANewClaimEndsTheSkippingAfterALogThatWasCutShort) {
  apply(kClaim);
  ledger = restore(snapshot_of(ledger, {.offset = 8}, "set1set2"), redis);
  apply(Piece{7, 0, true, "set1"});
  EXPECT_EQ(apply(Claim{.id = 8, .term = 2}), kClaimedAhead);
  EXPECT_EQ(apply(Piece{8, ledger.offset(), true, "set3"}), kAccepted);
  EXPECT_EQ(redis.data, "set1set2set3");
}

TEST_F(RedisLedger, ASnapshotThatIsCutOrOfAnotherVersionIsRefused) {
  apply(kClaim);
  apply(Piece{7, 0, false, "se"});
  std::string bytes = snapshot_of(ledger, {.offset = 0, .needs_index = Index(5)}, "");
  EXPECT_EQ(bytes.substr(0, 17), "SLUICE>>\5\0\0\0\0\0\0\0\1"s);
  EXPECT_EQ(restore(bytes, redis).claim(), kClaim);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_THROW((void)restore(bytes.substr(0, size), redis), std::runtime_error) << size;
  }
  bytes[16] = 2;
  EXPECT_THROW((void)restore(bytes, redis), std::runtime_error);
}

TEST(RedisCutter, TakesNothingAfterTheLastCutAndMarksEachEnd) {
  Cutter cutter(7, 100);
  cutter.add("set1se");
  EXPECT_FALSE(cutter.take(3));
  cutter.cut(104);
  cutter.cut(108);
  EXPECT_EQ(cutter.take(3).value().entry, encode(Piece{7, 100, false, "set"}));
  EXPECT_EQ(cutter.take(3).value().entry, encode(Piece{7, 103, true, "1"}));
  EXPECT_FALSE(cutter.take(9));
  cutter.add("t2set3");
  EXPECT_EQ(cutter.take(9).value().entry, encode(Piece{7, 104, true, "set2"}));
  EXPECT_FALSE(cutter.take(9));
}

TEST(RedisRounds, ARoundNeedsItsOffsetAndAConfirmationThatBeganAfterIt) {
  Rounds<int> rounds(0);
  const auto early = rounds.begin_confirmation();
  rounds.close(1);
  rounds.set_offset(0);
  rounds.confirm(early);
  EXPECT_FALSE(rounds.release());
  EXPECT_TRUE(rounds.needs_confirmation());
  rounds.close(2);
  rounds.set_offset(4);
  rounds.confirm(rounds.begin_confirmation());
  EXPECT_EQ(rounds.release(), 1);
  EXPECT_FALSE(rounds.release());
  rounds.commit(4);
  EXPECT_EQ(rounds.release(), 2);
}

}  // namespace
}  // namespace sluice::redis::test
