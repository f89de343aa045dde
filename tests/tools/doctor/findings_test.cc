// The verdicts of `sluice doctor` on machines that a test cannot make.
#include "tools/doctor/findings.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace sluice::tools {
namespace {

class DoctorTest : public testing::Test {
 protected:
  void SetUp() override {
    config_ = {};
    config_.open = true;
    facts_.process = {.has_ring = true,
                      .cores = 4,
                      .limits = {.descriptors = 65'536},
                      .cgroup = {},
                      .has_huge_pages = true};
    facts_.clock = {.is_synchronised = true, .source = "tsc"};
    facts_.listen = AddressFacts{.address = "a:7000"};
    facts_.peers = {{.address = "a:7000"}, {.address = "b:7000"}};
    facts_.directory = DataDirFacts{.path = "/srv",
                                    .available_bytes = 1ull << 40,
                                    .disk = {"xfs", "nvme0n1", false, "write back", true},
                                    .traits = io::FileTraits{},
                                    .write_ns = 100'000};
  }

  /// Returns the checks that are not ok, and makes the machine a good one again.
  std::string found() {
    std::string all;
    for (const Finding& finding : judge_machine(facts_, config_)) {
      const bool is_bad = finding.level >= Finding::Level::kWarning;
      EXPECT_EQ(!finding.cost.empty() && !finding.remedy.empty(), is_bad) << finding.text;
      if (finding.level == Finding::Level::kOk) continue;
      all += finding.check;
      all += !is_bad ? " unknown" : finding.level == Finding::Level::kFailure ? " fails" : " warns";
    }
    SetUp();
    return all;
  }

  Config config_;
  MachineFacts facts_;
};

TEST_F(DoctorTest, Disks) {
  EXPECT_EQ(found(), "");
  facts_.directory->error = EROFS;
  EXPECT_EQ(found(), "directory fails");
  facts_.directory->disk.filesystem = "tmpfs";
  EXPECT_EQ(found(), "filesystem fails");
  facts_.directory->disk.filesystem = "overlay";
  EXPECT_EQ(found(), "filesystem warns");
  facts_.directory->traits->copies_on_write = true;
  EXPECT_EQ(found(), "filesystem warns");
  facts_.directory->traits->direct_bytes = 0;
  EXPECT_EQ(found(), "filesystem warns");
  facts_.directory->available_bytes = 1000u << 20;
  EXPECT_EQ(found(), "space fails");
  facts_.directory->available_bytes = 1000u << 20;
  facts_.directory->shards = 4;
  EXPECT_EQ(found(), "") << "an old directory has its reserve";
  facts_.directory->used_bytes = 9ull << 40;
  EXPECT_EQ(found(), "space warns");
  facts_.directory->write_ns = 12'000'000;
  EXPECT_EQ(found(), "write_cache warns");
  facts_.directory->disk.write_cache.clear();
  EXPECT_EQ(found(), "write_cache unknown");
}

TEST_F(DoctorTest, LimitsAndTheirRemedies) {
  facts_.process.cgroup.memory_bytes = 256 << 20;
  EXPECT_EQ(found(), "") << "a new node takes fewer threads";
  facts_.process.cgroup.memory_bytes = 256 << 20;
  config_.shards = 4;
  EXPECT_EQ(found(), "memory fails");
  facts_.process.cgroup.memory_bytes = 256 << 20;
  config_.shards = 4;
  config_.tail_bytes = 16 << 20;
  EXPECT_EQ(found(), "");
  facts_.process.cgroup.cores = 2;
  config_.shards = 2;
  EXPECT_EQ(found(), "cores warns");
  facts_.process.cgroup.cores = 2;
  config_.shards = 2;
  config_.busy_poll_us = 0;
  EXPECT_EQ(found(), "");
  facts_.directory->shards = 8;
  EXPECT_EQ(found(), "cores warns");
  facts_.process.cgroup.tasks = 20;
  EXPECT_EQ(found(), "threads warns");
}

TEST_F(DoctorTest, BeyondLoopbackItAsksHowTheNodeIsSecured) {
  config_.open = false;
  EXPECT_EQ(found(), "certificates unknown");
}

TEST_F(DoctorTest, HugePages) {
  facts_.process.has_huge_pages = false;
  EXPECT_EQ(found(), "huge_pages warns");
  facts_.process.has_huge_pages.reset();
  EXPECT_EQ(found(), "huge_pages unknown");
}

TEST_F(DoctorTest, ClocksAndAddresses) {
  facts_.clock.is_synchronised = false;
  EXPECT_EQ(found(), "clock warns");
  facts_.clock.source = "hpet";
  EXPECT_EQ(found(), "clock_source warns");
  facts_.listen->bind_error = EADDRNOTAVAIL;
  EXPECT_EQ(found(), "port fails");
  facts_.listen->is_loopback = true;
  EXPECT_EQ(found(), "names warns");
  facts_.listen->is_loopback = facts_.peers[0].is_loopback = facts_.peers[1].is_loopback = true;
  EXPECT_EQ(found(), "");
  facts_.peers[1].problem = Errc::kUnreachable;
  EXPECT_EQ(found(), "names warns");
  facts_.peers[1].lookup_ns = 5'000'000'000;
  EXPECT_EQ(found(), "names warns");
}

TEST(CgroupLimitsTest, TheLowestLimitOnTheWayCountsInBothVersions) {
  char root[] = "./cgroup_XXXXXX";
  ASSERT_NE(::mkdtemp(root), nullptr);
  const auto put = [&](const char* name, const char* text) {
    const auto path = std::filesystem::path(root) / name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << '\n';
  };
  put("a/memory.max", "1000");
  put("a/b:c/memory.max", "2000");
  put("a/cpu.max", "max 100000");
  put("a/b:c/cpu.max", "150000 100000");
  put("a/pids.max", "max");
  const CgroupLimits two = cgroup_limits("0::/a/b:c\n", root);
  EXPECT_EQ(two.memory_bytes, 1000);
  EXPECT_EQ(two.cores, 1.5);
  EXPECT_FALSE(two.tasks);

  put("memory/memory.limit_in_bytes", "9223372036854771712");
  put("cpu,cpuacct/x/cpu.cfs_quota_us", "50000");
  put("cpu,cpuacct/x/cpu.cfs_period_us", "100000");
  put("pids/pids.max", "64");
  const CgroupLimits one = cgroup_limits("3:pids:/hidden\n2:memory:/\n1:cpu,cpuacct:/x\n", root);
  EXPECT_FALSE(one.memory_bytes);
  EXPECT_EQ(one.cores, 0.5);
  EXPECT_EQ(one.tasks, 64);
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace sluice::tools
