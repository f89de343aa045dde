#include "tools/bench/report.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/tools/cli/xml_check.h"
#include "tools/cli/json.h"

namespace sluice::tools {
namespace {

TEST(BenchReport, JsonHasTheKeysThatScriptsRelyOn) {
  BenchReport report;
  report.fsync = "interval=10ms";
  report.measured_s = 2;
  report.entries = 2000;
  for (int i = 0; i < 10'000; ++i) report.latency_ns.record(1'500'000);
  report.verified = true;
  const Json json = bench_json(report);
  EXPECT_EQ(json["entries_per_s"], 1000.0);
  EXPECT_EQ(json["bytes_per_s"], 256'000.0);
  for (const char* key : {"p50", "p90", "p99", "p999", "p9999", "max"})
    EXPECT_EQ(json["latency_ms"][key], 1.5) << key;
  for (const char* key : {"schema", "version", "commit", "date", "host", "kernel", "cores"})
    EXPECT_TRUE(json.contains(key)) << key;
  for (const char* key :
       {"flushes_per_s", "entries_per_flush", "cpu_us_per_entry", "client_cpu_us_per_entry",
        "durable", "verified", "options", "mode", "refused", "unknown", "tmpfs"})
    EXPECT_TRUE(json.contains(key)) << key;
  EXPECT_EQ(json["mode"], "closed");
  EXPECT_TRUE(json["cpu_us_per_entry"].is_null());
  EXPECT_NE(json["durable"].get<std::string>().find("10ms"), std::string::npos);
}

TEST(BenchReport, WhatANodeDidNotSayIsNotCalledZero) {
  BenchReport report;
  const Json json = bench_json(report);
  EXPECT_TRUE(json["flushes_per_s"].is_null());
  EXPECT_TRUE(json["entries_per_flush"].is_null());
  EXPECT_NE(bench_table(report).find("not known (on the node that leads"), std::string::npos);
  report.flushes_per_s = 0;  // fsync=never
  EXPECT_EQ(bench_json(report)["flushes_per_s"], 0.0);
}

TEST(BenchReport, TheWrittenBytesAreShownOnlyIfTheyAreKnown) {
  BenchReport report;
  EXPECT_TRUE(bench_json(report)["written_bytes_per_byte"].is_null());
  EXPECT_EQ(bench_table(report).find("written per byte"), std::string::npos);
  report.written_bytes_per_byte = 2.5;
  EXPECT_EQ(bench_json(report)["written_bytes_per_byte"], 2.5);
  EXPECT_NE(bench_table(report).find("written per byte      2.50 bytes"), std::string::npos);
}

TEST(BenchReport, TheTableSaysWhenAnEntryIsAcknowledged) {
  for (const auto& [fsync, place] :
       {std::pair{"always", "on the stable storage of a majority\n"},
        std::pair{"interval=10ms", "in the memory of a majority; synced at least every 10ms\n"},
        std::pair{"never",
                  "in the memory of a majority; the operating system writes it later\n"}}) {
    BenchReport report;
    report.fsync = fsync;
    const std::string table = bench_table(report);
    EXPECT_NE(table.find(std::string("  acknowledged when     ") + place), std::string::npos)
        << table;
  }
}

TEST(BenchReport, SegmentFilesAreShownOnlyIfTheyWereCounted) {
  BenchReport report;
  EXPECT_TRUE(bench_json(report)["segment_files"].is_null());
  EXPECT_EQ(bench_table(report).find("segment files"), std::string::npos);
  report.segments = {.created = 2, .recycled = 9};
  EXPECT_EQ(bench_json(report)["segment_files"], (Json{{"new", 2}, {"recycled", 9}}));
  EXPECT_NE(bench_table(report).find("9 recycled, 2 new"), std::string::npos);
}

TEST(BenchReport, APercentileNeedsEnoughEntries) {
  BenchReport report;
  Json json = bench_json(report);
  for (const char* key : {"p50", "max"}) EXPECT_TRUE(json["latency_ms"][key].is_null()) << key;
  EXPECT_EQ(bench_table(report).find("0.000 ms"), std::string::npos) << "nothing was measured";
  for (int i = 0; i < 100; ++i) report.latency_ns.record(1'500'000);
  json = bench_json(report);
  EXPECT_EQ(json["latency_ms"]["p99"], 1.5);
  EXPECT_TRUE(json["latency_ms"]["p999"].is_null());
  EXPECT_NE(bench_table(report).find("only 100 latencies measured"), std::string::npos);
}

TEST(BenchReport, WhatCouldNotBeComparedIsNotCalledUnequal) {
  BenchReport report;
  report.problem = "the disk became full";
  EXPECT_NE(bench_table(report).find("not known: the disk became full"), std::string::npos);
  report.not_equal = true;
  EXPECT_NE(bench_table(report).find("NOT equal: "), std::string::npos);
}

TEST(BenchReport, TheTableSaysWhenItWasMeasuredInMemory) {
  BenchReport report;
  EXPECT_EQ(bench_table(report).find("tmpfs"), std::string::npos);
  report.tmpfs = true;
  EXPECT_NE(bench_table(report).find("tmpfs"), std::string::npos);
}

TEST(BenchPlot, EachNineHasItsTick) {
  BenchReport report;
  for (std::uint64_t i = 1; i <= 20'000; ++i) report.latency_ns.record(i * 1000);
  const Plot plot = bench_plot(report);
  std::string labels;
  for (const PlotTick& tick : plot.x.ticks) labels += tick.label + " ";
  EXPECT_EQ(labels, "0 50 90 99 99.9 99.99 ");
  ASSERT_EQ(plot.series.size(), 1u);
  EXPECT_DOUBLE_EQ(plot.series[0].points.back().y, 20);
  for (std::size_t i = 1; i < plot.series[0].points.size(); ++i)
    EXPECT_GE(plot.series[0].points[i].y, plot.series[0].points[i - 1].y);
  EXPECT_EQ(xml_problem(svg_of(plot)), "");
  EXPECT_EQ(xml_problem(svg_of(bench_plot(BenchReport()))), "");
}

}  // namespace
}  // namespace sluice::tools
