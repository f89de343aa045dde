// engine/group/take_back on a simulated disk: a run that ends at any moment can be repeated.
#include "engine/group/take_back.h"

#include <gtest/gtest.h>

#include "engine/group/stream_writer.h"
#include "engine/io/blocking.h"
#include "engine/storage/manifest_file.h"
#include "segments/names.h"
#include "tests/sim/lab.h"

namespace sluice::sim {
namespace {

constexpr const char* kStreamPath = "/data/shard-0";
constexpr std::uint64_t kStreamBatches = 40;
constexpr segments::Options kStreamOptions{.cluster = ClusterId(7),
                                           .directory = {9, 9},
                                           .shard = ShardId(0),
                                           .segment_bytes = 128u << 10,
                                           .chunk_bytes_max = 32u << 10};

/// Writes one log over several segments, and returns its last checksum.
std::uint64_t write_stream(SimIo& io) {
  int error = 0;
  EXPECT_TRUE(io.make_directory("/data", error) && io.make_directory(kStreamPath, error));
  EXPECT_EQ(storage::make_manifest(io, kStreamPath, kStreamOptions, {.counter = 1}), 0);
  group::StreamWriter writer(io, kStreamPath, kStreamOptions);
  writer.set_hard_state(GroupId(0), Term(1), kNoNode);
  const std::vector<std::byte> entry(8000);
  std::vector<std::uint64_t> buffer(BatchBuilder::size_for(8000) / 8);
  const auto bytes = std::as_writable_bytes(std::span(buffer));
  std::uint64_t checksum = 0;
  for (std::uint64_t index = 1; index <= kStreamBatches; ++index) {
    BatchBuilder builder(bytes, {.cluster = kStreamOptions.cluster});
    EXPECT_TRUE(builder.append(entry));
    const BatchView batch = builder.finish();
    seal_batch(bytes, {Term(1), Index(index), checksum, 1});
    checksum = batch.header_checksum();
    writer.append(batch);
  }
  writer.finish();
  writer.end();
  EXPECT_EQ(writer.failure(), "");
  return checksum;
}

std::string take_all_back(SimIo& io) {
  const auto report = group::take_back(io, kStreamPath, kStreamOptions, {.producers_max = 1},
                                       segments::Holes::kEndTheLog);
  return report ? "" : report.error();
}

TEST(TakeBack, AfterACrashAtAnyMomentASecondRunBringsAllEntriesBack) {
  int crashes_between_batches = 0;
  for (std::uint64_t events = 1;; events += 2) {
    SCOPED_TRACE(events);
    Lab lab(events);
    std::uint64_t checksum = 0;
    lab.run_program([&](SimIo& io) {
      checksum = write_stream(io);
      EXPECT_GE(io::sync_directory(io, "/data"), 0);
      EXPECT_GE(io::sync_directory(io, "/"), 0);
    });
    Disk& disk = *lab.machines[0].disk;
    disk.flip(std::string(kStreamPath) + "/" + segments::segment_name(Epoch(1)),
              segments::kBlockBytes + 40);

    Process& first = lab.start(0, [](SimIo& io) { EXPECT_EQ(take_all_back(io), ""); });
    for (std::uint64_t i = 0; i < events && !first.ended(); ++i) lab.world.step();
    if (first.ended()) break;
    if (events % 4 == 1) {
      first.kill();
    } else {
      first.power_off();
      disk.crash();
    }
    lab.run();

    lab.run_program([&](SimIo& io) {
      const auto between =
          group::recover(io, kStreamPath, kStreamOptions, {.producers_max = 1, .salvages = true});
      ASSERT_TRUE(between) << between.error();
      const auto log = between->groups.find(GroupId(0));
      if (log != between->groups.end() && log->second.index.batch_count() != 0) {
        EXPECT_TRUE(between->goes_alone) << "it must not rejoin with this log";
        crashes_between_batches += log->second.index.last_index() < Index(kStreamBatches);
      }
      ASSERT_EQ(take_all_back(io), "");
      const auto after = group::recover(io, kStreamPath, kStreamOptions, {.producers_max = 1});
      ASSERT_TRUE(after && after->groups.contains(GroupId(0)));
      EXPECT_EQ(after->groups.at(GroupId(0)).index.last_checksum(), checksum);
    });
    ASSERT_FALSE(HasFailure());
  }
  EXPECT_GT(crashes_between_batches, 0);
}

}  // namespace
}  // namespace sluice::sim
