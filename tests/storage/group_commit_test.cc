// How many records share one write.
#include <gtest/gtest.h>

#include <vector>

#include "tests/storage/stream_on_disk.h"

namespace sluice::storage {
namespace {

constexpr std::uint32_t kRoomBytes = 16u << 10;

/// Appends records of 4 KiB while no write completes. Returns how many the first chunk has.
std::size_t records_of_one_write(StreamOnDisk& stream) {
  GroupCommit& commit = stream.commit();
  const std::vector<std::byte> record(4096);
  while (commit.make_room(record.size()) != GroupCommit::Room::kYes) stream.turn();
  const ChunkSeq seq = commit.next_seq();
  std::size_t count = 0;
  for (; commit.log().fits(record.size()); ++count) commit.append_producers(GroupId(1), record);
  stream.run_until(seq);
  return count;
}

TEST(GroupCommit, ASmallLimitForBatchesDoesNotMakeTheWritesSmall) {
  StreamOnDisk stream;
  stream.start(StreamOnDisk::options(8u << 20, kRoomBytes));
  stream.write_mark();
  EXPECT_GT(records_of_one_write(stream), 240u);
}

TEST(GroupCommit, AWriteEndsWithItsSegmentAndAStartFindsIt) {
  StreamOnDisk stream;
  const segments::Options options = StreamOnDisk::options(1u << 20, kRoomBytes);
  stream.start(options);
  stream.write_mark();
  const std::size_t quarter = records_of_one_write(stream);
  EXPECT_EQ(records_of_one_write(stream), quarter);
  EXPECT_EQ(records_of_one_write(stream), quarter);
  EXPECT_LT(records_of_one_write(stream), quarter);
  EXPECT_EQ(records_of_one_write(stream), quarter);
  const ChunkSeq last = stream.commit().log().last_seq();
  EXPECT_EQ(stream.start(options).end.last_seq, last);
}

}  // namespace
}  // namespace sluice::storage
