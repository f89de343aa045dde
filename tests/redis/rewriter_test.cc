// The commands that a follower's Redis gets in the place of those that depend on its clock.
#include "tools/listeners/redis/child/rewriter.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/listeners/redis/child/resp.h"

namespace sluice::redis::rewriter_test {
namespace {

/// A semicolon ends a command, and a space a word.
std::string stream_of(const std::string& text) {
  std::string bytes;
  std::istringstream commands(text);
  for (std::string command; std::getline(commands, command, ';');) {
    std::istringstream in(command);
    std::vector<std::string> words;
    for (std::string word; in >> word;) words.push_back(word);
    bytes += encode_command(words);
  }
  return bytes;
}

/// The result must not depend on how the bytes arrive.
void expect_bytes(const std::string& given, const std::string& wanted) {
  for (const std::size_t part_bytes : {std::size_t{1}, std::size_t{7}, given.size()}) {
    Rewriter rewriter(100);
    std::string got;
    for (std::size_t at = 0; at < given.size(); at += part_bytes)
      got += rewriter.rewrite(std::string_view(given).substr(at, part_bytes));
    EXPECT_EQ(got, wanted);
    EXPECT_EQ(given.size() + rewriter.shift(), wanted.size());
  }
}

void expect(const std::string& given, const std::string& wanted) {
  expect_bytes(stream_of(given), stream_of(wanted));
}

const std::string kPersist = "hPersist h FIELDS 2 a b";
const std::string kPostpone = "HPEXPIREAT h 64060588800000 XX FIELDS 2 a b";
const std::string kScript = "EVAL redis.pcall('XADD',KEYS[1],unpack(ARGV)) 1";

TEST(RedisRewriter, LeavesOtherCommandsAlone) {
  const std::string others =
      "SET hpersist " + std::string(300, 'x') + "; XADD IDMP MAXLEN = 5 1-1 IDMP p i v; HPERSIST h";
  expect(others, others);
  const std::string value = encode_command({"PING", stream_of(kPersist)});
  expect_bytes(value, value);
}

TEST(RedisRewriter, PassesAMalformedStreamOn) {
  const std::string malformed = "*2\r\n$8\r\nHPERSIST\r\n:1\r\n" + stream_of(kPersist);
  expect_bytes(malformed, malformed);
}

TEST(RedisRewriter, DoesNotHoldALargeValue) {
  const std::string begun = stream_of("SET a " + std::string(1000, 'x')).substr(0, 500);
  EXPECT_EQ(Rewriter(0).rewrite(begun), begun);
}

TEST(RedisRewriter, PostponesAnExpiryBeforeItEndsItInOneTransaction) {
  const std::string both = "MULTI;" + kPostpone + ';' + kPersist + "; EXEC;";
  expect("MULTI;" + kPersist + "; EXEC;" + kPersist, both + both);
}

TEST(RedisRewriter, DropsADuplicateOfAnIdempotentEntry) {
  expect("XADD s MAXLEN ~ 5 IDMP p i * f v; XADD s idmpauto p * f v", "PING; PING");
}

TEST(RedisRewriter, AddsAnIdempotentEntryThatThePrimaryHasAdded) {
  const std::string added = "XADD s NOMKSTREAM IDMP p * MINID = 3 LIMIT 9 ACKED 5-0 f v";
  expect(added, "MULTI;" + added + ';' + kScript + " s NOMKSTREAM MINID = 3 ACKED 5-0 f v; EXEC");
  std::string fields;
  for (int count = 0; count < 4000; ++count) fields += " f v";
  expect("XADD s IDMPAUTO p 5-0" + fields, "XADD s 5-0" + fields);
}

TEST(RedisRewriter, DropsAConditionThatHasLostItsValue) {
  const std::string set = "SET k " + std::string(300, 'v');
  expect(set + " IFEQ; SET k v IFNE XX; SET k v keepttl ifeq", set + "; SET k v; SET k v KEEPTTL");
  expect("SET k v IFEQ KEEPTTL", "MULTI; SET k v IFEQ KEEPTTL; SET k v KEEPTTL; EXEC");
  const std::string others = "SET k IFEQ; SET k v IFEQ get; SET k v NX; SET k v IFEQ xx PXAT 5";
  expect(others, others);
}

TEST(RedisRewriter, LeavesTheClockOfValkeyAlone) {
  EXPECT_EQ(Rewriter(0, /*uses_own_clock=*/false).rewrite(stream_of(kPersist)),
            stream_of(kPersist));
}

TEST(RedisRewriter, KnowsTheShiftOfEarlierOffsets) {
  Rewriter rewriter(100);
  std::uint64_t in_log = 100, in_redis = 100;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> ends{{in_log, in_redis}};
  for (const std::string& command :
       std::vector<std::string>{"XADD s IDMP p i * f v", "DEL a", kPersist, kPersist, "DEL b"}) {
    in_log += stream_of(command).size();
    in_redis += rewriter.rewrite(stream_of(command)).size();
    ends.emplace_back(in_log, in_redis);
  }
  for (const auto& [log, redis] : ends) {
    EXPECT_EQ(redis - rewriter.shift_at(redis), log);
    rewriter.forget_before(redis);
    EXPECT_EQ(redis - rewriter.shift_at(redis), log);
  }
  EXPECT_EQ(rewriter.shifts(), 1u);
}

}  // namespace
}  // namespace sluice::redis::rewriter_test
