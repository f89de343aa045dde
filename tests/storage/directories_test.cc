// The pure parts of several data directories. tests/process/test_disks.py has the rest.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "engine/storage/directory_record.h"
#include "engine/storage/spread.h"

namespace sluice::storage {
namespace directories_test {

using Numbers = std::vector<std::uint32_t>;

const DirectoryRecord kRecord{.first = {1, 2}, .node = NodeId(3), .number = 4, .marks = {5}};

TEST(DirectoryRecord, HasFixedBytesAndDecodesToItself) {
  const auto bytes = encode_directory_record(kRecord);
  std::vector<std::uint64_t> words(7);
  ASSERT_EQ(bytes.size(), 8 * words.size());
  std::memcpy(words.data(), bytes.data(), bytes.size());
  EXPECT_EQ(words,
            (std::vector<std::uint64_t>{0x1'58554C53, 1, 2, 3, 4, 5, 12049668605718445796u}));
  EXPECT_EQ(decode_directory_record(bytes), kRecord);
}

TEST(DirectoryRecord, RefusesEachFlippedByteAndEachCut) {
  const auto bytes = encode_directory_record(kRecord);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    auto flipped = bytes;
    flipped[at] ^= std::byte{1};
    EXPECT_FALSE(decode_directory_record(flipped)) << at;
    EXPECT_FALSE(decode_directory_record(std::span(bytes).first(at))) << at;
  }
}

TEST(DirectoryRecord, RefusesMarksThatDoNotFitItsNumber) {
  const auto decodes = [](std::uint32_t number, std::size_t marks) {
    const DirectoryRecord record{{1, 2}, NodeId(3), number, std::vector<std::uint64_t>(marks)};
    return decode_directory_record(encode_directory_record(record)).has_value();
  };
  EXPECT_TRUE(decodes(0, 0) && decodes(0, 63) && decodes(63, 1));
  EXPECT_FALSE(decodes(0, 64) || decodes(1, 0) || decodes(1, 2) || decodes(64, 1));
}

TEST(Spread, NeighboursOfANewNodeGetDifferentDirectories) {
  EXPECT_EQ(spread_shards(Numbers(7, 0), 3), (Numbers{0, 1, 2, 0, 1, 2, 0}));
}

TEST(Spread, ShardsMoveOnlyToAnAddedDirectoryAndThenStay) {
  for (std::uint32_t shards = 1; shards <= 64; ++shards) {
    Numbers now(shards, 0);
    for (std::uint32_t count = 2; count <= shards; ++count) {
      const Numbers next = spread_shards(now, count);
      for (std::uint32_t shard = 0; shard < shards; ++shard)
        ASSERT_TRUE(next[shard] == now[shard] || next[shard] == count - 1)
            << shards << " " << count;
      for (std::uint32_t number = 0; number < count; ++number)
        ASSERT_EQ(std::ranges::count(next, number), (shards + count - 1 - number) / count);
      ASSERT_EQ(spread_shards(next, count), next);
      now = next;
    }
  }
}

}  // namespace directories_test
}  // namespace sluice::storage
