#include "tools/tune/report.h"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "tests/tools/cli/xml_check.h"
#include "tools/cli/config_file.h"
#include "tools/cli/files.h"
#include "tools/cli/json.h"
#include "tools/tune/disk_report.h"
#include "tools/tune/plot.h"
#include "tools/tune/settings_file.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

TuneResult at(std::uint32_t outstanding, double entries_per_s, double p99_ms) {
  TunePoint point;
  point.outstanding = outstanding;
  return {point, entries_per_s, p99_ms / 2, p99_ms, kTuneRuns};
}

TuneReport sample() {
  TuneReport report;
  report.disk.filesystem = "ext4";
  report.results = {at(1, 2000, 1), at(16, 30'000, 2), at(256, 600'000, 4), at(64, 20'000, 8)};
  TuneResult never = at(256, 900'000, 1);
  never.point.fsync = "never";
  report.results.push_back(never);
  report.chosen = 2;
  return report;
}

class DirectoryTest : public testing::Test {
 protected:
  DirectoryTest() {
    char path[] = "/tmp/sluice-tune-XXXXXX";
    directory_ = ::mkdtemp(path);
  }
  ~DirectoryTest() override { fs::remove_all(directory_); }
  std::string directory_;
};

TEST(TuneCodecs, OnePaysOnlyIfItGainsMoreThanNoise) {
  const auto with = [](std::array<double, 3> entries_per_s, std::uint32_t runs = kTuneRuns) {
    TuneReport report = sample();
    for (std::size_t i = 0; i < kTuneCodecs.size(); ++i) {
      TuneResult& one = report.codecs.emplace_back(at(256, entries_per_s[i], 4));
      one.point.compression = kTuneCodecs[i];
      one.runs = runs;
    }
    return report;
  };
  const TuneReport pays = with({100'000, 160'000, 162'000});
  EXPECT_TRUE(tune_text(pays).contains("pays: give the clients --compression lz4"));
  EXPECT_EQ(tune_json(pays)["compression"], "lz4");
  EXPECT_NEAR(tune_json(pays)["codecs"][1]["entries_per_s_change"].get<double>(), 0.6, 1e-9);
  EXPECT_EQ(tune_json(with({100'000, 90'000, 130'000}))["compression"], "zstd");
  EXPECT_TRUE(tune_text(with({100'000, 102'000, 70'000})).contains("does not pay"));
  for (const TuneReport& unknown : {sample(), with({100'000, 160'000, 160'000}, 2)}) {
    EXPECT_TRUE(tune_text(unknown).contains("whether compression pays is not known"));
    EXPECT_TRUE(tune_json(unknown)["compression"].is_null());
  }
}

TEST(TuneReport, TheCurveMarksWhatWasChosen) {
  const std::string curve = curve_text(sample());
  const std::string above_axis = curve.substr(0, curve.find('+'));
  const std::string drawing = above_axis.substr(above_axis.find('\n'));
  EXPECT_EQ(std::ranges::count(drawing, '*'), 1) << curve;
  EXPECT_EQ(std::ranges::count(drawing, 'o'), 2) << curve;  // the frontier without the chosen one
  // Its largest throughput is that of a durable point: the chosen one stands at the right end.
  EXPECT_NE(curve.find("600,000 entries/s"), std::string::npos) << curve;
  const std::size_t star = drawing.find('*');
  EXPECT_TRUE(drawing[star + 1] == '\n') << curve;
}

TEST(TuneReport, SaysWhenTheFileHasOnlyDefaults) {
  TuneReport report = sample();
  const auto says = [&](const char* words) {
    return tune_text(report).find(words) != std::string::npos &&
           tune_toml(report).find(words) != std::string::npos;
  };
  EXPECT_TRUE(
      says("only default settings, because no other one was measured; give more --seconds"));
  EXPECT_EQ(tune_json(report)["changes_settings"], false);

  report.results.push_back(at(256, 601'000, 4));
  report.results.back().point.writes_inflight_max = 2;
  report.complete = true;
  EXPECT_TRUE(says("because no other one was better beyond the spread of the runs\n"));

  report.chosen = report.results.size() - 1;
  EXPECT_EQ((tune_text(report) + tune_toml(report)).find("nothing new"), std::string::npos);
  EXPECT_EQ(tune_json(report)["changes_settings"], true);
}

TEST(TuneReport, OnePointIsACurve) {
  TuneReport report = sample();
  report.results.resize(1);
  report.chosen = 0;
  EXPECT_EQ(std::ranges::count(curve_text(report), '*'), 2);  // the point and the legend
}

TEST(TuneReport, TextSaysWhatOtherPoliciesCanLoseAndWhetherTheGoalIsMet) {
  TuneReport report = sample();
  const std::string text = tune_text(report);
  EXPECT_NE(text.find("often the last 30 s"), std::string::npos) << text;
  EXPECT_NE(text.find("+50 % entries/s"), std::string::npos) << text;
  report.results.back().entries_per_s = 610'000;
  EXPECT_NE(tune_text(report).find("  -75 % p99"), std::string::npos);
  report.results.back().p99_ms = 3.8;
  EXPECT_NE(tune_text(report).find("none (within 3 % entries/s, 15 % p99)"), std::string::npos);
  EXPECT_TRUE(is_met(report));
  report.goal.p99_ms_max = 4;
  EXPECT_TRUE(is_met(report));
  report.goal.p99_ms_max = 3.9;
  EXPECT_FALSE(is_met(report));
  EXPECT_NE(tune_text(report).find("no setting reaches a p99 of 3.9 ms: the best is 600,000"),
            std::string::npos);
  EXPECT_NE(tune_toml(report).find("which no setting reaches here"), std::string::npos);
  EXPECT_EQ(tune_plot(report).y_limit.value().text, "target: p99 3.9 ms");
  EXPECT_EQ(tune_json(report)["met"], false);
  EXPECT_EQ(tune_json(report)["points"].size(), 5u);
  EXPECT_EQ(tune_json(report)["chosen"]["outstanding"], 256);
}

TEST(TuneReport, ItNamesAPolicyForDataThatMayBeLost) {
  TuneReport report = sample();
  EXPECT_NE(tune_text(report).find("(telemetry): not known"), std::string::npos);
  EXPECT_TRUE(tune_json(report)["fsync_if_loss_is_allowed"].is_null());
  report.results.push_back(at(256, 890'000, 1));
  report.results.back().point.fsync = "interval=10ms";
  report.goal.p99_ms_max = 2;
  const std::string text = tune_text(report);
  EXPECT_NE(text.find("(payments): fsync always\n"), std::string::npos) << text;
  EXPECT_NE(text.find("fsync interval=10ms, +48 % entries/s, -75 % p99; it reaches the target"),
            std::string::npos)
      << text;
  const Json json = tune_json(report);
  EXPECT_EQ(json["fsync_if_loss_is_allowed"], "interval=10ms");
  EXPECT_EQ(json["policies"][0]["met"], false);
  EXPECT_EQ(json["policies"][1]["can_lose"], "the last 10ms");
  EXPECT_EQ(json["policies"][2]["entries_per_s_change"], 0.5);
}

TEST(TuneReport, ItSaysHowCertainTheResultIs) {
  TuneReport report = sample();
  report.goal.p99_ms_max = 5;
  EXPECT_EQ(tune_text(report).find("not every run"), std::string::npos);
  report.results[2].p99_ms_highest = 7;
  EXPECT_NE(tune_text(report).find("not every run"), std::string::npos);
  EXPECT_EQ(tune_json(report)["met_in_every_run"], false);
  report.results[2].runs = 1;
  EXPECT_NE(tune_text(report).find("from 1 run only"), std::string::npos);
  EXPECT_NE(tune_text(report).find("not known (too few runs)"), std::string::npos);
}

TEST(TuneReport, AnOpenLoopIsNamedAndBenchCanRepeatIt) {
  TuneReport report = sample();
  report.goal = {.p99_ms_max = 3, .entries_per_s_min = 25'000};
  report.results.push_back(at(65'536, 24'990, 16));
  report.results.back().point.rate = 25'000;
  report.chosen = report.results.size() - 1;
  const std::string text = tune_text(report);
  for (const char* words : {"no setting reaches 25,000 entries/s with a p99 of 3 ms",
                            "they are closed loops", "an open loop at 25,000 entries/s"})
    EXPECT_NE(text.find(words), std::string::npos) << text;
  EXPECT_TRUE(tune_toml(report).ends_with("rate = 25000\n"));
  EXPECT_EQ(tune_plot(report).marks[0].text, "closest, open loop");
  EXPECT_EQ(tune_plot(report).x_limit.value().at, 25'000);
}

TEST(TuneReport, ItNamesTheSmallestBatchAmongEquals) {
  TuneReport report = sample();
  report.results.push_back(at(256, 595'000, 4));
  report.results.back().point.client_batch_bytes = 64u << 10;
  EXPECT_NE(tune_text(report).find("batch size: 1MiB; the smallest among equals is 64KiB"),
            std::string::npos);
  EXPECT_EQ(tune_json(report)["smallest_equal_batch_bytes"], 64u << 10);
}

TEST(TuneReport, ThePlotIsWellFormedAndMarksWhatWasChosen) {
  const Plot plot = tune_plot(sample());
  ASSERT_EQ(plot.marks.size(), 5u);
  EXPECT_DOUBLE_EQ(plot.marks[0].at.x, 600'000);
  EXPECT_EQ(plot.marks[0].text, "chosen, 256 outstanding");
  EXPECT_EQ(plot.marks[1].text, "fsync never");
  EXPECT_EQ(plot.marks[2].text, "1 outstanding");
  ASSERT_EQ(plot.series.size(), 3u);
  EXPECT_EQ(plot.series[0].points.size(), 3u);
  EXPECT_EQ(plot.series[1].points.size(), 4u);
  EXPECT_EQ(plot.series[2].points.size(), 1u);
  EXPECT_EQ(xml_problem(svg_of(plot)), "");
}

TEST_F(DirectoryTest, TheFileHoldsOnlyTheChosenSettings) {
  TuneReport report = sample();
  const auto values = [&] {
    const std::string path = directory_ + "/sluice.toml";
    write_text_file(path, tune_toml(report));
    std::string found;
    for (const ConfigValue& value : read_config_file(path))
      found +=
          value.key + "=" + (value.is_table ? "..." + value.texts.at(0) : value.texts.at(0)) + " ";
    return found;
  };
  EXPECT_EQ(values(), "bench=...entry_bytes=256 ");
  TunePoint& point = report.results[2].point;
  point.writes_inflight_max = 7;
  point.commit_wait_us = 0;
  point.commit_bytes = 64u << 10;
  point.client_batch_bytes = 256u << 10;
  EXPECT_EQ(
      values(),
      "writes-inflight-max=7 commit-wait=0 commit-bytes=64KiB bench=...client_batch_bytes=256KiB ");
  report.entry_bytes = 1u << 20;
  point = {.batch_bytes_max = 2u << 20};
  EXPECT_EQ(values(), "bench=...batch_bytes_max=2MiB ");
}

TEST(TuneReport, ForARunningClusterItEndsWithTheCommand) {
  TuneReport report = sample();
  report.cluster = {.name = "orders", .why_policy_stays = "group 3 has users' data"};
  EXPECT_TRUE(tune_text(report).contains("nothing new: the cluster needs no 'sluice config set'"));
  EXPECT_TRUE(tune_text(report).contains("keeps fsync always: group 3 has users' data"));
  EXPECT_TRUE(tune_json(report)["config_set"].is_null());

  report.results[2].point.commit_wait_us = 500;
  ClusterOptions cluster;
  cluster.cluster = {"a:1", "[::1]:2"};
  cluster.cluster_id = "it's";
  report.cluster->config_set = config_set_line(chosen_settings(report), cluster);
  EXPECT_TRUE(tune_text(report).ends_with(
      "\nsluice config set commit-wait=500us --cluster 'a:1,[::1]:2' --cluster-id 'it'\\''s'\n"))
      << tune_text(report);
}

TEST_F(DirectoryTest, DiskFactsComeFromTheQueueOfTheWholeDisk) {
  struct stat info{};
  ASSERT_EQ(::stat(directory_.c_str(), &info), 0);
  const std::string number =
      std::to_string(major(info.st_dev)) + ":" + std::to_string(minor(info.st_dev));
  const std::string disk = directory_ + "/devices/vdx";
  fs::create_directories(disk + "/queue");
  fs::create_directories(disk + "/vdx1");
  fs::create_directories(directory_ + "/dev/block");
  fs::create_directory_symlink(disk + "/vdx1", directory_ + "/dev/block/" + number);
  std::ofstream(disk + "/queue/write_cache") << "write back\n";
  std::ofstream(disk + "/queue/fua") << "0\n";
  std::ofstream(disk + "/queue/rotational") << "1\n";
  const DiskFacts facts = disk_facts(directory_, directory_);
  EXPECT_EQ(facts.device, "vdx");
  EXPECT_EQ(facts.write_cache, "write back");
  EXPECT_EQ(facts.fua, false);
  EXPECT_EQ(facts.rotational, true);
  EXPECT_FALSE(facts.filesystem.empty());
}

TEST_F(DirectoryTest, WhatTheKernelDoesNotSayIsNotKnown) {
  const DiskFacts facts = disk_facts(directory_, directory_);
  EXPECT_EQ(facts.device, "");
  EXPECT_EQ(facts.fua, std::nullopt);
  EXPECT_EQ(facts.rotational, std::nullopt);
  EXPECT_TRUE(probe_json(facts, {})["device"].is_null());
}

TEST(DiskFacts, ThePromiseOfTheCacheFollowsFromWhatTheKernelSays) {
  const auto promise = [](const char* cache, std::optional<bool> fua, const char* fs = "ext4") {
    return cache_promise({fs, "vda", false, cache, fua});
  };
  EXPECT_NE(promise("write back", false).find("without FUA"), std::string::npos);
  EXPECT_NE(promise("write back", true).find("with FUA"), std::string::npos);
  EXPECT_NE(promise("write through", false).find("no volatile cache"), std::string::npos);
  EXPECT_NE(promise("", {}).find("not known"), std::string::npos);
  EXPECT_NE(promise("write through", false, "tmpfs").find("in memory"), std::string::npos);
}

TEST(DiskProbe, EachPathIsAskedAtEachDepth) {
  const auto cases = probe_cases();
  for (const WritePath path :
       {WritePath::kDirectZeroed, WritePath::kDirectAllocated, WritePath::kBuffered})
    for (std::uint32_t depth = 1; depth <= 4; ++depth)
      EXPECT_EQ(std::ranges::count(cases, ProbeCase{path, depth, 4096}), 1);
}

TEST_F(DirectoryTest, AProbeWritesAndLeavesNothing) {
  std::vector<ProbeResult> results;
  {
    DiskProbe probe(directory_);
    for (const WritePath path :
         {WritePath::kBuffered, WritePath::kDirectZeroed, WritePath::kDirectAllocated})
      results.push_back(probe.run({path, 2, 4096}, 0.01, [] { return false; }));
  }
  EXPECT_TRUE(fs::is_empty(directory_));
  EXPECT_EQ(results[0].problem, "");
  for (const ProbeResult& one : results)
    EXPECT_TRUE(one.latency_ns.count() > 0 || !one.problem.empty()) << path_name(one.asked.path);
  EXPECT_NE(probe_table({}, results).find("fdatasync"), std::string::npos);
  EXPECT_EQ(probe_json({}, results)["writes"].size(), 3u);
}

TEST_F(DirectoryTest, AProbeEndsWhenItIsToldTo) {
  DiskProbe probe(directory_);
  const ProbeResult result = probe.run({WritePath::kBuffered, 1, 4096}, 3600, [] { return true; });
  EXPECT_EQ(result.problem, "");
}

}  // namespace
}  // namespace sluice::tools
