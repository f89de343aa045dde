// engine/resources: limits of the process, told at the start.
#include "engine/node/resources.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <string>

#include "tests/engine/nodes.h"

namespace sluice {
namespace {

constexpr std::uint64_t kGiB = 1u << 30;

TEST(DefaultShards, FollowTheLimitsOfAContainer) {
  Config config;
  const auto on_64_cores = [&](std::optional<double> cores, std::optional<double> memory_bytes) {
    const auto chosen = default_shards(config, 64, {memory_bytes, cores, {}});
    return std::to_string(chosen.count) + " " + chosen.reason;
  };
  EXPECT_EQ(on_64_cores({}, {}), "64 one for each core");
  EXPECT_EQ(on_64_cores(2.5, {}), "2 for a CPU quota of 2.5");
  EXPECT_EQ(on_64_cores(0.2, {}), "1 for a CPU quota of 0.2");
  EXPECT_EQ(on_64_cores(8, 1 << 30), "5 for a memory limit of 1024 MiB");
  config.groups = 40'000;
  EXPECT_EQ(on_64_cores(2, {}), "3 for 40000 groups");
  EXPECT_EQ(default_shards(config, 200, {}).count, 64u);
}

TEST(Resources, ThreadsArePinnedOnlyToCoresThatTheNodeHasToItself) {
  Config config;
  const auto pins = [&](std::uint32_t shards, std::uint32_t cores, std::optional<double> quota) {
    return pins_threads(config, shards, cores, {.memory_bytes = {}, .cores = quota, .tasks = {}});
  };
  EXPECT_TRUE(pins(8, 8, {}));
  EXPECT_TRUE(pins(4, 4, 4)) << "a cpuset with a quota of its size";
  EXPECT_FALSE(pins(64, 200, {}));
  EXPECT_FALSE(pins(1, 8, 1));
  EXPECT_FALSE(pins(8, 8, 7.5));
  EXPECT_FALSE(pins(2, 8, {})) << "other nodes would choose cores 0 and 1 too";
  config.first_core = 2;
  EXPECT_TRUE(pins(2, 8, 2));
  config.first_core = 0;
  config.cores_are_reserved = true;
  EXPECT_TRUE(pins(2, 8, 2));
  config.pin = false;
  EXPECT_FALSE(pins(8, 8, {}));
}

TEST(Resources, MemoryThatTheMachineLacksIsNamedWithTheOption) {
  Config config;
  config.tail_bytes = 1024 * kGiB;
  const ProcessLimits limits{.memory_bytes = 16 * kGiB};
  const std::string problem = memory_problem(config, 2, limits);
  EXPECT_NE(problem.find("--tail-bytes"), std::string::npos) << problem;
  EXPECT_NE(problem.find("16384 MiB"), std::string::npos) << problem;
  config.tail_bytes = kGiB;
  EXPECT_EQ(memory_problem(config, 2, limits), "");
  EXPECT_EQ(memory_problem(config, 2, {}), "") << "nothing is known of limits";
}

TEST(Resources, ALowLimitOfTheAddressSpaceIsNamed) {
  const std::string problem =
      memory_problem(Config(), 1, {.address_bytes = 100u << 20, .address_bytes_used = 60u << 20});
  EXPECT_NE(problem.find("ulimit -v) leaves 40 MiB"), std::string::npos) << problem;
}

TEST(Resources, ConnectionsLeaveDescriptorsForSegmentsAndPeers) {
  Config config;
  const auto within = [&](std::uint64_t descriptors, std::uint32_t shards, std::size_t peers) {
    return connections_within(config, shards, peers,
                              {.descriptors = descriptors, .descriptors_used = 10});
  };
  EXPECT_EQ(within(0, 1, 2), 1024u) << "no limit";
  EXPECT_EQ(within(100'000, 4, 2), 1024u);
  const auto few = within(100, 1, 2);
  ASSERT_TRUE(few.has_value());
  // Operators and connections without a hello come on top.
  EXPECT_LT(*few + 10 + 9 + 4 + 4 + 4, 100u);
  EXPECT_GT(*few, 40u);
  const auto none = within(30, 1, 2);
  ASSERT_FALSE(none.has_value());
  EXPECT_NE(none.error().find("may open 30 files"), std::string::npos) << none.error();
  EXPECT_NE(none.error().find("ulimit -n"), std::string::npos) << none.error();
}

TEST(Resources, ANodeRaisesTheLimitOfOpenFilesUnlessItsHostForbidsIt) {
  rlimit before{}, after{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  ASSERT_GT(before.rlim_max, 200u);
  for (const bool raise : {false, true}) {
    const rlimit low{.rlim_cur = 200, .rlim_max = before.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
    {
      const Nodes nodes({.raise_open_files = raise});
    }
    EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &after), 0);
    EXPECT_EQ(after.rlim_cur, raise ? before.rlim_max : 200u);
  }
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
}

}  // namespace
}  // namespace sluice
