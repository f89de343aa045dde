// What a node derives from its machine: cache, threads for compaction, and the space of its disks.
#include <gtest/gtest.h>

#include <array>
#include <string>

#include "engine/node/filesystems.h"
#include "engine/node/resources.h"

namespace sluice {
namespace machine_test {

constexpr std::uint64_t kMiB = 1u << 20, kGiB = 1u << 30;

Config fitted(std::uint32_t shards, std::uint32_t cores, std::uint64_t memory_gib,
              const CgroupLimits& cgroup = {}, std::uint64_t address_bytes = 0) {
  Config config;
  config.tail_bytes = config.compaction_threads = 0;
  fit_to_machine(config, shards, cores, cgroup,
                 {.address_bytes = address_bytes, .memory_bytes = memory_gib * kGiB});
  return config;
}

TEST(FitToMachine, EightGibibytesHoldAMillionGroups) {
  EXPECT_GE(fitted(4, 4, 8).groups_max, 1'000'000u);
  EXPECT_LT(fitted(4, 4, 8).groups_max, 1'100'000u);
  EXPECT_LT(fitted(1, 4, 64, {1.0 * kGiB, {}, {}}).groups_max, 130'000u);
  EXPECT_EQ(fitted(1, 4, 64, {64.0 * kMiB, {}, {}}).groups_max, kGroupsPerShardMax);
}

TEST(FitToMachine, TheTailIsASixteenthOfTheMemoryOfACore) {
  EXPECT_EQ(fitted(32, 32, 128).tail_bytes, 256 * kMiB);
  EXPECT_EQ(fitted(4, 32, 128).tail_bytes, 256 * kMiB) << "other nodes may have the other cores";
  EXPECT_EQ(fitted(64, 32, 128).tail_bytes, 128 * kMiB);
  EXPECT_EQ(fitted(8, 8, 4).tail_bytes, 64 * kMiB);
  EXPECT_EQ(fitted(2, 2, 512).tail_bytes, kGiB);
  EXPECT_EQ(fitted(2, 2, 0).tail_bytes, 64 * kMiB);
  EXPECT_EQ(fitted(2, 2, 512, {}, 4 * kGiB).tail_bytes, 64 * kMiB);
}

TEST(FitToMachine, TheTailStaysWithinAContainer) {
  const auto within = [](std::uint32_t shards, std::uint64_t limit_bytes) {
    return fitted(shards, 64, 512, {static_cast<double>(limit_bytes), {}, {}}).tail_bytes;
  };
  EXPECT_EQ(within(4, 16 * kGiB), 256 * kMiB);
  EXPECT_EQ(within(4, kGiB), 64 * kMiB);
  EXPECT_EQ(within(4, 512 * kMiB), 40 * kMiB);
  EXPECT_EQ(within(64, 256 * kMiB), 8 * kMiB);
  EXPECT_EQ(within(64, 4096 * kGiB), 512 * kMiB) << "the machine has less than the limit";
}

TEST(FitToMachine, FourShardsWithACoreGetOneThreadForCompaction) {
  EXPECT_EQ(fitted(2, 64, 64).compaction_threads, 1u);
  EXPECT_EQ(fitted(64, 200, 64).compaction_threads, 16u);
  EXPECT_EQ(fitted(32, 8, 64).compaction_threads, 2u);
  EXPECT_EQ(fitted(32, 32, 64, {{}, 12.5, {}}).compaction_threads, 3u);
  EXPECT_EQ(fitted(32, 32, 64, {2.5 * kGiB, {}, {}}).compaction_threads, 2u);
}

TEST(FitToMachine, TheThreadsAndTheirListenersTakeHalfOfAContainer) {
  for (const std::uint64_t limit_bytes : {256 * kMiB, kGiB, 2 * kGiB, 16 * kGiB}) {
    Config config;
    config.tail_bytes = 0;
    config.listener_ports = {{.address = "[::]:9092", .shard_bytes = 48 * kMiB}};
    const CgroupLimits cgroup{static_cast<double>(limit_bytes), {}, {}};
    const std::uint32_t shards = default_shards(config, 64, cgroup).count;
    fit_to_machine(config, shards, 64, cgroup, {.memory_bytes = 512 * kGiB});
    EXPECT_LE(shards * (config.tail_bytes + (24 + 48) * kMiB), limit_bytes / 2) << limit_bytes;
  }
}

TEST(FitToMachine, GivenValuesAndTheDefaultsOfTheLibraryStay) {
  Config config;
  fit_to_machine(config, 32, 32, {}, {.memory_bytes = 512 * kGiB});
  EXPECT_EQ(config.tail_bytes, 64 * kMiB);
  EXPECT_EQ(config.compaction_threads, 1u);
}

TEST(DefaultShards, EachDataDirectoryGetsOne) {
  Config config;
  config.extra_data_dirs = {"b", "c"};
  EXPECT_EQ(default_shards(config, 2, {}).count, 3u);
  EXPECT_EQ(default_shards(config, 8, {}).count, 8u);
}

TEST(Filesystems, TheFullestHasTheSmallestFreeFraction) {
  const std::array<Space, 3> spaces{{{0, 0}, {100, 50}, {1000, 200}}};
  EXPECT_EQ(fullest_of(spaces).size_bytes, 1000u);
  EXPECT_EQ(fullest_of(spaces).used_percent(), 80u);
}

TEST(Filesystems, TheFirstOneToFillLimitsTheUsableSpace) {
  const std::array<SharedSpace, 3> all{{{{1000, 100}, 2}, {{300, 300}, 1}, {{10, 0}, 0}}};
  EXPECT_EQ(usable_space(all).size_bytes, 900u);
  EXPECT_EQ(usable_space(all).free_bytes, 150u);
}

TEST(Filesystems, ShardsOnOneFilesystemShareADevice) {
  const Filesystems all("/", {"/proc", "/", "/proc/self", "/missing/folder"});
  std::string devices;
  for (std::uint32_t shard = 0; shard < 4; ++shard)
    devices += std::to_string(all.device_of(ShardId(shard)));
  EXPECT_EQ(devices, "0101");
  EXPECT_EQ(all.shards_elsewhere(), 2u);
  EXPECT_EQ(all.space_of(ShardId(0)).size_bytes, 0u);
}

}  // namespace machine_test
}  // namespace sluice
