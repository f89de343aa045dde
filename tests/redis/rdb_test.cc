// The digest of an RDB, and the notes. test_differential.py has the RDBs of the real servers.
#include <gtest/gtest.h>

#include <set>

#include "tests/redis/stream_model.h"
#include "tools/listeners/redis/child/rdb_digest.h"
#include "tools/listeners/redis/log/note.h"

namespace sluice::redis::test {
namespace {

using namespace std::string_literals;

std::string text(const std::string& bytes) { return static_cast<char>(bytes.size()) + bytes; }

/// Of short strings.
std::string listpack(std::initializer_list<std::string> elements) {
  std::string bytes(6, '\0');
  for (const std::string& each : elements) {
    bytes += static_cast<char>(0x80 | each.size()) + each + static_cast<char>(each.size() + 1);
  }
  return text(bytes + "\xFF");
}

std::string rdb_of(const std::string& keys) { return "REDIS0012" + keys + "\xFF" + "checksum"; }

/// The result must not depend on how the bytes arrive.
std::uint64_t digest_of(const std::string& keys) {
  const std::string rdb = rdb_of(keys);
  std::vector<std::uint64_t> values;
  for (const std::size_t part_bytes : {std::size_t{1}, rdb.size()}) {
    std::size_t at = 0;
    RdbInput input([&] {
      return std::string_view(rdb).substr(std::min(rdb.size(), std::exchange(at, at + part_bytes)),
                                          part_bytes);
    });
    values.push_back(digest_rdb(input).value);
  }
  EXPECT_EQ(values[0], values[1]);
  return values[0];
}

const std::string kString = "\0\1k\1v"s, kTime = "\11\0\0\0\0\0\0\0"s;

TEST(RedisRdbDigest, IsTheSameInEachRelease) {
  EXPECT_EQ(digest_of(kString), 15937191135274096410u);
}

TEST(RedisRdbDigest, IgnoresEncodingsOrdersOfTablesAndTimesOfAccess) {
  const std::string other = "\0\1o\1v"s;
  const std::vector<std::pair<std::string, std::string>> equal{
      {kString + other, other + "\xFA\1a\1b\xF8\5\xF9\7" + kString},
      {"\0\1k\2-2"s, "\0\1k\xC0\xFE"s},
      {"\0\1k"s + text("abababababab"), "\0\1k\xC3\6\14\1ab\xE0\1\1"s},
      {"\2\1k\2\0017\2-1", "\13\1k" + text("\2\0\0\0\2\0\0\0\xFF\xFF\7\0"s)},
      {"\2\1k\2\1b\1a", "\24\1k" + listpack({"a", "b"})},
      {"\4\1k\2\1c\1d\1a\1b", "\20\1k" + listpack({"a", "b", "c", "d"})},
      {"\30\1k" + kTime + "\2\2\1a\1b\0\1c\1d"s,
       "\31\1k" + kTime + listpack({"c", "d", "0", "a", "b", "10"})},
      {"\5\1k\1\1a\0\0\0\0\0\0\xF8\x3F"s, "\21\1k" + listpack({"a", "1.5"})},
      {"\22\1k\2\1\1a\2" + listpack({"b"}), "\22\1k\1\2" + listpack({"a", "b"})}};
  for (const auto& [one, two] : equal) EXPECT_EQ(digest_of(one), digest_of(two)) << one;
}

TEST(RedisRdbDigest, ShowsEachDifferenceOfTheData) {
  std::set<std::uint64_t> digests;
  for (const std::string& keys :
       {""s, kString, "\0\1k\1w"s, "\0\1v\1k"s, "\0\1k\2v\0"s, "\xFE\1" + kString,
        "\xFC" + kTime + kString, "\xF5\1f" + kString, "\2\1k\1\1v"s,
        "\22\1k\1\2" + listpack({"a", "b"}), "\22\1k\1\2" + listpack({"b", "a"}),
        "\20\1k" + listpack({"a", "b", "c", "d"}), "\20\1k" + listpack({"a", "d", "c", "b"}),
        "\31\1k" + kTime + listpack({"a", "b", "9", "c", "d", "0"}),
        "\21\1k" + listpack({"a", "1"}), "\21\1k" + listpack({"a", "inf"})}) {
    EXPECT_TRUE(digests.insert(digest_of(keys)).second) << keys;
  }
}

TEST(RedisRdbDigest, CopiesAllBytesAlsoAfterAnUnknownTypeAndRefusesCuts) {
  const std::string rdb = rdb_of(kString + "\x70unknown");
  std::string copy;
  RdbInput input([rest = std::string_view(rdb)]() mutable { return std::exchange(rest, {}); },
                 [&](std::string_view bytes) { copy += bytes; });
  EXPECT_THROW((void)digest_rdb(input, "<>"), UnknownRdb);
  input.finish();
  EXPECT_EQ(copy, rdb_of("<>" + kString + "<>\x70unknown"));

  const std::string pack = listpack({"a", "b"});
  for (std::size_t size = 1; size < 6; ++size)
    EXPECT_THROW(digest_of("\24\1k" + text(pack.substr(1, size))), UnknownRdb);
  EXPECT_THROW(digest_of("\0\1k\xC3\2\3\x20\0"s), UnknownRdb);  // a reference before the beginning
}

TEST(RedisNote, HasTheseBytesAndChangesNoLedger) {
  const Note note{Note::Kind::kDigest, 7, 2, 3, 4, 5, "t"};
  const std::string bytes =
      "\1\42\7\0\0\0\0\0\0\0\2\0\0\0\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\1\0\0\0t"s;
  EXPECT_EQ(encode(note), bytes);
  EXPECT_EQ(decode_note(bytes), note);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(decode_note(bytes.substr(0, size))) << size;
  EXPECT_FALSE(decode_note(encode(Piece{7, 0, true, std::string(23, '\0')})));
  ModelRedis redis;
  EXPECT_EQ(Ledger().apply(entry_of(1, Term(1), bytes), redis), Ledger::Outcome::kRefused);
}

}  // namespace
}  // namespace sluice::redis::test
