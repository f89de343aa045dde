// engine/group/producer_checkpoint: round trip, golden bytes, each byte flipped, each length cut.
#include "engine/group/producer_checkpoint.h"

#include <gtest/gtest.h>

#include "tests/wire/guarded.h"

namespace sluice::group {
namespace {

const segments::Options kCheckpointShard{
    .cluster = ClusterId(7), .directory = {8, 9}, .shard = ShardId(3)};

/// Group 1 up to index 3. Its table has a later batch too. Group 5 has no producers.
test::Bytes sample_checkpoint() {
  ProducerTable table(8);
  for (const std::uint64_t first : {1u, 4u}) {
    table.add({.producer = {ProducerId(7)},
               .first_sequence = Sequence(first),
               .first_index = Index(first),
               .term = Term(2),
               .count = 3},
              Index(3));
  }
  ProducerCheckpointWriter writer;
  writer.add(GroupId(1), Index(3), Term(2), table);
  writer.add(GroupId(5), Index(9), Term(4), ProducerTable(8));
  return std::move(writer).finish(kCheckpointShard);
}

TEST(ProducerCheckpoint, EachTableComesBackAsItWasAtItsPlace) {
  const test::Bytes file = sample_checkpoint();
  const auto tables = read_producer_checkpoint(file, kCheckpointShard);
  ASSERT_EQ(tables.size(), 2u);
  EXPECT_EQ(tables.at(GroupId(5)).index, Index(9));
  EXPECT_EQ(tables.at(GroupId(5)).term, Term(4));
  ProducerTable table(8);
  ASSERT_TRUE(table.restore(tables.at(GroupId(1)).table));
  EXPECT_EQ(table.check({ProducerId(7)}, Sequence(1), 6).known, 3u);
}

TEST(ProducerCheckpoint, GoldenBytes) {
  EXPECT_EQ(test::to_hex(sample_checkpoint()), test::to_hex(test::from_hex(R"(
53 4c 55 50 01 00 00 00  3f d9 e8 a9 c8 41 bc 59
08 00 00 00 00 00 00 00  09 00 00 00 00 00 00 00
03 00 00 00 00 00 00 00  03 00 00 00 00 00 00 00
02 00 00 00 00 00 00 00  01 00 00 00 68 00 00 00
00 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
07 00 00 00 00 00 00 00  01 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  01 00 00 00 00 00 00 00
01 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
03 00 00 00 00 00 00 00  09 00 00 00 00 00 00 00
04 00 00 00 00 00 00 00  05 00 00 00 20 00 00 00
00 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00
00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00
)")));
}

TEST(ProducerCheckpoint, EachByteAndLengthIsGuarded) {
  const test::Bytes file = sample_checkpoint();
  test::expect_guarded(file, file.size(), [](const test::Bytes& bytes) {
    return !read_producer_checkpoint(bytes, kCheckpointShard).empty();
  });
}

TEST(ProducerCheckpoint, OneOfAnotherShardOrDirectoryIsEmpty) {
  segments::Options shard = kCheckpointShard, directory = kCheckpointShard;
  shard.shard = ShardId(4);
  directory.directory.low = 1;
  EXPECT_TRUE(read_producer_checkpoint(sample_checkpoint(), shard).empty());
  EXPECT_TRUE(read_producer_checkpoint(sample_checkpoint(), directory).empty());
}

}  // namespace
}  // namespace sluice::group
